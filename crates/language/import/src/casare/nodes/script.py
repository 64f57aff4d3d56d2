import ast, contextlib, io, json, re, sys

# The arguments are the mode and the code. The input has the variables and the values of references.
mode, code = sys.argv[1:]
names = json.load(sys.stdin.buffer)
output, result, error = io.StringIO(), None, ""
try:
    tree = ast.parse(code, mode=mode)
    for node in ast.walk(tree):
        if isinstance(node, ast.Constant) and isinstance(node.value, str):
            node.value = re.sub(r"_value_\d+_", lambda found: str(names.get(found[0], found[0])), node.value)
    with contextlib.redirect_stdout(output):
        value = eval(compile(tree, "script", mode), names)
    result = value if mode == "eval" else names.get("result")
except (Exception, SystemExit) as failure:
    if getattr(failure, "code", 1) not in (0, None):
        error = str(failure) or type(failure).__name__
    result = None if error else names.get("result")
ports = {"result": result, "type": type(result).__name__, "output": output.getvalue(), "success": not error, "error": error}
print("\n" + json.dumps(ports, default=str))

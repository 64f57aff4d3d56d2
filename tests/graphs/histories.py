"""Builds random histories with branches on a node. It computes each id as `docs/guides/graphs.md` describes it, and
asks NetworkX the same queries. Arguments: the HTTP port, and the number of commits."""

import hashlib
import http.client
import json
import random
import sys
from urllib.parse import quote, urlencode

import networkx as nx

rng = random.Random(36)
connection = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]))
NODES = [f"n{number}" for number in range(14)] + ["é|\n", "a/b c", '😀"']
EDGES = [f"e{number}" for number in range(30)]


def ask(method, path, body=None, **query):
    headers = {"content-type": "application/json"}
    connection.request(method, f"/api/v1/graphs{path}?{urlencode(query)}", body and json.dumps(body), headers)
    response = connection.getresponse()
    found = json.loads(response.read())
    assert response.status < 300, (path, body, query, found)
    return found


def text_of(mutation):
    def sort(value):
        return json.loads(json.dumps(value, sort_keys=True))

    op = mutation["op"]
    keys = ["edgeId", "from", "to", "label"] if op.endswith("edge") else ["nodeId", "labels"]
    defaults = {"labels": [], "label": None}
    form = {"op": op} | {key: (defaults | mutation)[key] for key in (keys[:1] if op.startswith("remove") else keys)}
    properties = [{"key": one["key"], "value": sort(one["value"])} for one in mutation.get("properties", [])]
    if not op.startswith("remove") and (properties or op != "add-node"):
        form["properties"] = properties
    return json.dumps(form, separators=(",", ":"), ensure_ascii=False).encode()


def commit_id(name, parent, mutations):
    parts = [part.encode() for part in [*name.split("/"), parent]] + sorted(map(text_of, mutations))
    return hashlib.sha256(b"".join(part + b"|" for part in parts)).hexdigest()


def value(depth=0):
    plain = [None, True, rng.randrange(-(2**63), 2**64), rng.uniform(1, 1e9), 2.0, rng.choice(NODES), "\t\x01\x7f\\"]
    if depth == 2 or rng.random() < 0.6:
        return rng.choice(plain)
    members = {key: value(depth + 1) for key in rng.sample(["z", "a", "B", "é", "10", "9"], rng.randrange(4))}
    return members if rng.random() < 0.7 else list(members.values())


def mutation():
    op = rng.choice(["add-node"] * 3 + ["add-edge"] * 4 + ["update-node", "update-edge", "remove-node", "remove-edge"])
    made = {"op": op} | ({"nodeId": rng.choice(NODES)} if op.endswith("node") else {"edgeId": rng.choice(EDGES)})
    if not op.startswith("remove"):
        made["properties"] = [{"value": value(), "key": key} for key in rng.sample("abc", rng.randrange(3))]
    if op in {"add-edge", "update-edge"}:
        made |= {"from": rng.choice(NODES), "to": rng.choice(NODES)} | rng.choice([{}, {"label": "knows"}])
    elif op == "update-node" or (op == "add-node" and rng.random() < 0.5):
        made["labels"] = rng.sample(["B", "A"], rng.randrange(3))
    return dict(rng.sample(list(made.items()), len(made)))


def applied(state, mutations):
    nodes, edges = dict(state[0]), dict(state[1])
    for one in mutations:
        if one["op"] == "remove-node":
            nodes.pop(one["nodeId"], None)
            edges = {key: edge for key, edge in edges.items() if one["nodeId"] not in {edge["from"], edge["to"]}}
        elif one["op"] == "remove-edge":
            edges.pop(one["edgeId"], None)
        elif "nodeId" in one:
            nodes[one["nodeId"]] = {"labels": []} | {key: one[key] for key in one if key != "op"}
        else:
            edges[one["edgeId"]] = {"label": None} | {key: one[key] for key in one if key != "op"}
    return nodes, edges


def compare(path, states):
    commit, other = rng.choice(list(states)), rng.choice(list(states))
    nodes, edges = states[commit]
    if not nodes:
        return
    network = nx.MultiGraph([(edge["from"], edge["to"]) for edge in edges.values()])
    network.add_nodes_from(nodes)
    start, end, depth = rng.choice(list(nodes)), rng.choice(list(nodes)), rng.randrange(1, 5)
    assert ask("GET", f"{path}/node", commit=commit, node=start)["nodes"] == [nodes[start]]
    near = nx.single_source_shortest_path_length(network, start, depth)
    wanted = [nodes[key] for key in sorted(near, key=lambda key: (near[key], key)) if key in nodes and key != start]
    assert ask("GET", f"{path}/neighbors", commit=commit, node=start, depth=depth)["nodes"] == wanted
    way = ask("GET", f"{path}/path", commit=commit, to=end, maxDepth=depth, **{"from": start})["path"]
    assert len(way) == near.get(end, -1) + 1
    assert not way or (nx.is_path(network, way) and (way[0], way[-1]) == (start, end))
    found = ask("GET", f"{path}/diff", to=commit, **{"from": other})["differences"]
    sides = zip(states[other], states[commit], strict=True)
    pairs = {key: (old.get(key), new.get(key)) for old, new in sides for key in old | new}
    changed = {key: (before, after) for key, (before, after) in pairs.items() if before != after}
    assert {one["id"]: (one["before"], one["after"]) for one in found} == changed


def history(name, length):
    path, states, newest = "/" + quote(name, safe=""), {}, ""
    for number in range(length):
        # The last mutation keeps two lists from having the same id.
        mutations = [mutation() for _ in range(rng.randrange(8))] + [{"op": "remove-edge", "edgeId": f"x{number}"}]
        parent = rng.choice([newest, "", rng.choice(list(states) or [""])])
        if states:
            made = ask("POST", f"{path}/commits", {"mutations": mutations} | ({"parent": parent} if parent else {}))
        else:
            made = ask("POST", "", {"graph": name, "mutations": mutations})
        state = applied(states.get(parent or newest, ({}, {})), mutations)
        newest = made["commitId"]
        assert newest == commit_id(name, parent, mutations), mutations
        states[newest] = state
        compare(path, states)
    return len(states)


print(sum(history(f"acme/shop/prod/g{number}", 100) for number in range(int(sys.argv[2]) // 100)), "commits")

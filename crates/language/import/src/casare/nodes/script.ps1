# The arguments are the execution policy, the script, and the values of its references.
$env:PSExecutionPolicyPreference = $args[0]
for ($fleetNumber = 1; $fleetNumber -le $args.Count - 2; $fleetNumber++) {
    # A value that looks like a number or a boolean is one, if it then prints as the same text.
    $fleetValue = $args[$fleetNumber + 1]
    if ($fleetValue -cmatch '^(0|-?[1-9][0-9]{0,17})\z') { $fleetValue = [long]$fleetValue }
    elseif ($fleetValue -cmatch '^(?!-0\.0*\z)-?(0|[1-9][0-9]{0,13})\.[0-9]{1,14}\z') { $fleetValue = [decimal]$fleetValue }
    elseif ($fleetValue -cmatch '^(True|False)\z') { $fleetValue = $fleetValue -eq 'True' }
    Set-Variable -Name "fleetValue$fleetNumber" -Value $fleetValue
}
$fleetScript = [scriptblock]::Create($args[1])

# PowerShell does not quote arguments for cmd, which also runs every batch file.
$fleetTexts = @($args | Select-Object -Skip 2)
if ($fleetTexts -match '["%&|<>^\r\n]|!.*!') {
    $fleetShellPattern = '(\.bat|\.cmd|(^|[\\/])cmd(\.exe)?)\z'
    $fleetRefusal = {
        throw 'cmd could read a value as a command, because it has a character such as & or %; run cmd or the batch file in another node'
    }
    $fleetCalls = $fleetScript.Ast.FindAll({ $args[0] -is [Management.Automation.Language.CommandAst] }, $true)
    $fleetNames = @($fleetCalls | ForEach-Object { $_.GetCommandName() })
    $fleetStarted = @($fleetCalls | Where-Object { $_.GetCommandName() -match '(^|\\)(Start-Process|start|saps)\z' } | ForEach-Object {
        [string][Management.Automation.Language.StaticParameterBinder]::BindCommand($_).BoundParameters['FilePath'].ConstantValue
    })
    if ($fleetStarted -contains '' -or $args[1] -match 'Process\]::(Start|new)|StartInfo\b') {
        throw 'the script starts an unknown program, and cmd could read a value as a command; call the program with &'
    }

    $fleetPrograms = @($fleetNames + $fleetStarted | Where-Object { $_ } | ForEach-Object {
        (Get-Command -CommandType Application -Name ([WildcardPattern]::Escape($_)) -ErrorAction Ignore | Select-Object -First 1).Name
    })
    $fleetShells = ($fleetPrograms + $fleetTexts) -match $fleetShellPattern
    if ($fleetShells -or $args[1] -match '(?<![\w$-])cmd\b|\.bat\b|\bComSpec\b') { & $fleetRefusal }

    # A computed name is known only when the script calls it.
    $ExecutionContext.InvokeCommand.PostCommandLookupAction = {
        $found = $args[1].Command
        if ($found.CommandType -eq 'Alias') { $found = $found.ResolvedCommand }
        if ($found.CommandType -eq 'Application' -and $found.Name -match $fleetShellPattern) {
            $args[1].CommandScriptBlock = $fleetRefusal
        }
    }.GetNewClosure()
}

# As with powershell -Command, the script continues after an error, and its last statement decides about success.
if ($fleetScript.Ast.EndBlock.Unnamed) {
    $fleetEnding = 'if ($?) { exit 0 } elseif ($LASTEXITCODE) { exit $LASTEXITCODE } else { exit 1 }'
    $fleetScript = [scriptblock]::Create($args[1] + "`n`n" + $fleetEnding)
    $global:ErrorActionPreference = 'Continue'
    $ErrorActionPreference = 'Continue'
}
& $fleetScript

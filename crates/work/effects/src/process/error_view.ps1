# Prints each error as one plain message. The usual views wrap and shorten values, which would hide a secret from the mask.
if ($args.Count -eq 0) {
    if ($PSStyle) { $PSStyle.Formatting.Error = '' }
    [IO.File]::WriteAllText("${PSCommandPath}xml", @'
<Configuration><ViewDefinitions><View>
    <Name>FleetError</Name>
    <OutOfBand/>
    <ViewSelectedBy><TypeName>System.Management.Automation.ErrorRecord</TypeName></ViewSelectedBy>
    <CustomControl><CustomEntries><CustomEntry><CustomItem><ExpressionBinding><ScriptBlock>
        Set-StrictMode -Off
        $call = $_.InvocationInfo
        if (-not $call -or $_.FullyQualifiedErrorId -like 'NativeCommandError*') { return "$_" }
        $name = if ($call.MyCommand.Name) { $call.MyCommand.Name + ': ' }
        $place = if ($call.ScriptName -notlike '*\fleet-tool-*\script.*') { " (line $($call.ScriptLineNumber))" }
        "$name$_$place"
    </ScriptBlock></ExpressionBinding></CustomItem></CustomEntry></CustomEntries></CustomControl>
</View></ViewDefinitions></Configuration>
'@)
    Update-FormatData -PrependPath ([WildcardPattern]::Escape("${PSCommandPath}xml"))
}

# Functions of the data nodes. They may call those of `prelude.jq`.

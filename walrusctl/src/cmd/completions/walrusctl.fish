# Completions of walrusctl for fish. Load them with: walrusctl completions fish | source
function __walrusctl_complete
    set -l words (commandline --current-process --tokenize --cut-at-cursor)
    set -l word (commandline --current-token --cut-at-cursor)
    $words[1] __complete fish $words "$word" 2>/dev/null
end
complete --command walrusctl --no-files --keep-order --arguments '(__walrusctl_complete)'

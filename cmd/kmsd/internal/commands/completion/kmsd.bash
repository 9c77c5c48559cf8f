# Completion of kmsd for bash: source this file, or put it into
# /usr/share/bash-completion/completions as kmsd.
_kmsd() {
	local IFS=$'\n'
	COMPREPLY=($("$1" complete -- "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null | cut -f 1))
}
complete -o default -F _kmsd kmsd

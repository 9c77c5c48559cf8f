# Completion of kmsd for bash: source this file, or put it into
# /usr/share/bash-completion/completions as kmsd.
_kmsd() {
	local line=${COMP_LINE:0:COMP_POINT} words=() last=0 part found
	# bash splits words at =, : and @. Join them again, and drop their quotes.
	for part in "${COMP_WORDS[@]:0:COMP_CWORD+1}"; do
		[[ $line == [[:space:]]* && ${words[0]-} ]] && last=$((last + 1))
		line=${line#"${line%%[![:space:]]*}"}
		part=${line:0:${#part}}
		line=${line:${#part}}
		words[last]+=${part//[\"\'\\]/}
	done
	# bash replaces only $2, the end of the last word.
	local kept=${words[last]%"${2//[\"\'\\]/}"}
	# The first word is as it was typed, and may be an alias.
	local program=$1
	[[ $program == \~/* ]] && program=$HOME/${program:2}
	[[ $(type -t -- "$program") == f* ]] || program=kmsd
	COMPREPLY=()
	while IFS=$'\t' read -r found _; do
		COMPREPLY+=("${found#"$kept"}")
		[[ $found == */ ]] && compopt -o nospace 2>/dev/null
	done < <("$program" complete -- "${words[@]:1}" 2>/dev/null)
	return 0
}
complete -o default -F _kmsd kmsd

#compdef kmsd
# Completion of kmsd for zsh: source this file after compinit, or put it into a directory of
# $fpath as _kmsd.
_kmsd() {
	local -a found folders
	# The first word is as it was typed, and may be an alias.
	local program=${(Q)words[1]}
	[[ $program == \~/* ]] && program=$HOME/${program:2}
	[[ $(whence -w -- $program) == *:\ (command|hashed|function) ]] || program=kmsd
	found=(${(f)"$($program complete -- "${(@Q)words[2,CURRENT-1]}" "${(Q)PREFIX}" 2>/dev/null)"})
	if (($#found)); then
		found=(${${${found//:/\\:}/%$'\t'/}/$'\t'/:})
		folders=(${(M)found:#*/})
		found=(${found:#*/})
		_describe kmsd found -- folders -S ''
	else
		_files
	fi
}
if [[ $funcstack[1] == _kmsd ]]; then
	_kmsd "$@"
else
	compdef _kmsd kmsd
fi

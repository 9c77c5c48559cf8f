# Completion of kmsd for fish: source this file, or put it into
# ~/.config/fish/completions as kmsd.fish.
function __kmsd_complete
	set --local words (commandline --tokenize --cut-at-cursor --current-process)
	set --local last (commandline --cut-at-cursor --current-token | string replace --all --regex '["\'\\\\]' '')
	# The first word is as it was typed.
	set --local program (string replace --regex '^~/' "$HOME/" -- $words[1])
	type --query -- $program; or set program kmsd
	set --local found ($program complete -- $words[2..] "$last" 2>/dev/null)
	if set --query found[1]
		printf '%s\n' $found
	else
		__fish_complete_path "$last"
	end
end
complete --command kmsd --no-files --arguments '(__kmsd_complete)'

// Makes the copy button of a console block take only the commands, without prompts and output. A command
// continues on the next line after a backslash or a pipe, and while a single quote is open.
function commandsOf(transcript) {
  const commands = [];
  let continued = false;
  for (const line of transcript.split('\n')) {
    if (line.startsWith('$ ')) {
      commands.push(line.slice(2));
    } else if (continued) {
      commands[commands.length - 1] += '\n' + line;
    } else {
      continue;
    }
    const quotes = commands.at(-1).split("'").length - 1;
    continued = line.endsWith('\\') || line.endsWith('|') || quotes % 2 === 1;
  }
  return commands.join('\n');
}

// mdBook's button calls playground_text.
const wholeText = playground_text;

playground_text = (block, hidden) => {
  const text = wholeText(block, hidden);
  return block.querySelector('code.language-console') ? commandsOf(text) : text;
};

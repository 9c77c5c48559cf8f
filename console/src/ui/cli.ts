/** The AWS CLI replaces a value with such a prefix by the contents of a file or URL. */
const loadedByCli = /^(fileb?|https?):\/\//;

/** Characters that a terminal would act on when they are pasted, or that hide or reorder text. */
const invisible = /(?!\n)[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/** Interrupts single quotes with a command that prints a character. */
function printed(character: string): string {
  const octal = Array.from(new TextEncoder().encode(character), (byte) => `\\${byte.toString(8).padStart(3, '0')}`);
  return `'"$(printf '${octal.join('')}')"'`;
}

/** Quotes a word for POSIX shells and fish, which reads some backslashes inside single quotes as escapes. */
export function shellQuote(word: string): string {
  if (/^[\w@%+:,./-][\w@%+=:,./-]*$/.test(word)) return word;
  return `'${word.replace(/'|\\(?!["\w])/g, String.raw`'\$&'`).replace(invisible, printed)}'`;
}

/** Separates a node's fix from its comment, which zsh would take for arguments. */
export function splitFix(fix: string): { command: string; note?: string } {
  const [, command = fix, note] = /^((?:'[^']*'|\\.|[^'\\])*?) +# (.*)$/.exec(fix) ?? [];
  return { command, note };
}

function kebabCase(name: string): string {
  return name
    .replace(/([A-Z]+)([A-Z][a-z])/g, '$1-$2')
    .replace(/([a-z\d])([A-Z])/g, '$1-$2')
    .toLowerCase();
}

function option(name: string, value: unknown): string {
  const text = typeof value === 'string' ? value : JSON.stringify(value);
  return `--${name}${text.startsWith('-') ? '=' : ' '}${shellQuote(text)}`;
}

function awsOption([member, value]: [string, unknown]): string {
  const name = kebabCase(member);
  if (typeof value === 'boolean') return value ? `--${name}` : `--no-${name}`;
  return option(name, value);
}

/** Returns the option with which the AWS CLI reads a member of the input from a file. */
export function fileOption(member: string, file: string): string {
  return option(kebabCase(member), `file://${file}`);
}

function present(input: object): [string, unknown][] {
  return Object.entries(input).filter(([, value]) => value !== undefined);
}

/** Returns the AWS CLI command for an operation and its input, both as the API names them. */
export function awsCli(service: string, operation: string, input: object, region?: string, endpoint = location.origin) {
  const members = present(input);
  const needsJson = members.some(([, value]) => typeof value === 'string' && loadedByCli.test(value));
  const options = needsJson ? [option('cli-input-json', input)] : members.map(awsOption);
  const target = present({ region, 'endpoint-url': endpoint }).map(([name, value]) => option(name, value));
  return ['aws', service, kebabCase(operation), ...options, ...target].join(' ');
}

/**
 * Returns a kmsd command. Flags that are undefined or false are left out, and a list repeats its flag. If a word looks
 * like a flag, it and the remaining words come last, after "--", so nothing may be appended to the result.
 */
export function kmsdCli(words: string[], flags: object = {}, endpoint = location.origin): string {
  const options = present({ ...flags, endpoint }).flatMap(([name, value]) => {
    if (typeof value === 'boolean') return value ? [`--${name}`] : [];
    return [value].flat().map((each) => option(name, each));
  });
  const quoted = words.map(shellQuote);
  const dashed = words.findIndex((word) => word.startsWith('-'));
  if (dashed < 0) return ['kmsd', ...quoted, ...options].join(' ');
  return ['kmsd', ...quoted.slice(0, dashed), ...options, '--', ...quoted.slice(dashed)].join(' ');
}

/** Returns the command for the words of a repair, whose flags come last and have one value each. */
export function repairCli(words: string[], endpoint = location.origin): string {
  const args = [...words];
  const flags: [string, unknown][] = [];
  while (args.at(-2)?.startsWith('--')) {
    const [name = '', value] = args.splice(-2);
    flags.unshift([name.slice(2), value]);
  }
  return kmsdCli(args, Object.fromEntries(flags), endpoint);
}

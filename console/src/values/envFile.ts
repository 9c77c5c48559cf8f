import { toError } from '../api/errors';

// The rules are those of kmsd secret put --env-file. Errors quote nothing, because any line may be a part of a value.

const escapes: Record<string, string | undefined> = {
  n: '\n',
  r: '\r',
  t: '\t',
  '"': '"',
  '\\': '\\',
  $: '$',
  '`': '`',
};

function fail(reason: string): never {
  throw new Error(reason);
}

function plainValue(text: string): string {
  const value = text.replace(/[ \t]#.*/s, '').replace(/^[ \t]+|(?<![ \t])[ \t]+$/g, '');
  if (/^[#`“”„‘’]/.test(value))
    fail('a value that begins like a comment, or with a backtick or a curly quote, must be in straight quotes');
  if (value.endsWith('\\') || value !== value.trim())
    fail('a value with a final backslash, or with an unusual space at either end, must be in single quotes');
  return value;
}

/** Returns the value and the length of its text. */
function quotedValue(text: string): [string, number] {
  const [all, single, double = '', after = ''] =
    /^[ \t]*(?:'([^']*)'|"((?:[^"\\]|\\.)*)")([^\n]*)/s.exec(text) ?? fail('the closing quote is missing');
  if (!/^(\s*$|\s+#)/.test(after)) fail('text follows the closing quote, or a quote is missing');
  const unescape = (_: string, letter: string) =>
    escapes[letter] ?? fail('a backslash in double quotes begins an escape: double it, or use single quotes');
  return [single ?? double.replace(/\\(.)/gs, unescape), all.length];
}

/** Reads the assignment or comment at the start of a text, and returns its length. */
function readLine(text: string, values: Map<string, string>): number {
  const [line = ''] = text.split('\n', 1);
  if (/^\s*(#|$)/.test(line)) return line.length;
  const [start, name = ''] =
    /^[ \t]*(?:export[ \t]+)?([A-Za-z_][\w.-]*)[ \t]*=/.exec(line) ??
    fail('expected NAME=VALUE; a value of several lines must be in quotes');
  const rest = line.slice(start.length);
  const quoted = /^[ \t]*["']/.test(rest);
  if (!quoted && /^[ \t]*export[ \t]+[^\s=]+=\S*[ \t]+\w+=/.test(line))
    fail('write one variable on each line, or put the value in quotes');
  const [value, length] = quoted ? quotedValue(text.slice(start.length)) : [plainValue(rest), rest.length];
  if (values.has(name)) fail('this name is already set above');
  if (/[\0\ufffd]/.test(value)) fail('this is not valid text: save the file as UTF-8');
  values.set(name, value);
  return start.length + length;
}

/** Returns the variables of a .env file, or what is wrong with it. */
export function parseEnvFile(file: string): Map<string, string> | string {
  if (file.length > 1 << 20) return 'The file is larger than 1 MiB.';
  const text = file.replace(/^\ufeff/, '').replace(/\r\n?/g, '\n');
  const values = new Map<string, string>();
  let at = 0;
  try {
    while (at < text.length) at += readLine(text.slice(at), values) + 1;
  } catch (error) {
    return `Line ${text.slice(0, at).split('\n').length}: ${toError(error).message}.`;
  }
  return values.size > 0 ? values : 'The file sets no variable.';
}

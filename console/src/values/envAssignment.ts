import { dollar } from './envExpansion';

/** NAME=VALUE in a .env file. That of a blank line or a comment has no name. */
export interface Assignment {
  name?: string;
  /** The length of its text, without the final line break. */
  length: number;
  value?: string;
  /** The value as input for an expansion, with $$ for a quoted or escaped $. */
  template?: string;
  /** Some reader would replace a $ in the value. */
  hasReference?: boolean;
  warning?: string;
  error?: string;
}

const assignmentStart = /^[\t\v\f\p{Z}]*(?:export[ \t\v\f\xa0]+)?([\w.-]+)[ \t\v\f\xa0]*=/u;
const leadingSpaces = /^[ \t\v\f\xa0]+/;
const trailingSpaces = /(?<!\p{White_Space})\p{White_Space}+$/u;
const blank = /^\p{White_Space}*(#|$)/u;
const quoted = /^('[^']*'|`[^`]*`|"(?:[^"\\]|\\.)*")([^\n]*)/s;
const disputedHash = /^(?:[ \t\v\f\xa0]*|[^#]*[^ #])#/;
const namelessExport = /^\p{White_Space}*export[ \t\v\f\xa0]+=/u;
const escape = /\\./gs;
const escapes: Record<string, string | undefined> = { n: '\n', r: '\r', t: '\t', '"': '"', '\\': '\\', $: '$' };
const needsQuotes = 'a value that begins with # or an unusual space, or is in backticks, must be in single quotes';

// The warnings for lines that other readers dispute.
const warnHash =
  'programs disagree about whether this # begins a comment, and here it does only after a space: put the value in quotes';
const warnEscape =
  'programs disagree about \\t, \\", \\\\ and \\$ in double quotes, and here each is one character: use single quotes';
const warnBackslash =
  'programs disagree about a double or final backslash in single quotes, and here it is kept: check the stored value';

const decode = (sequence: string) => escapes[sequence.slice(1)] ?? sequence;
const doubleDollars = (text: string) => text.split('$').join('$$');

function quotedValue(text: string): Partial<Assignment> {
  const content = text.slice(1, -1);
  if (text.startsWith('`')) return { error: needsQuotes };
  if (text.startsWith("'"))
    return {
      value: content,
      template: doubleDollars(content),
      hasReference: content.includes('${'), // python-dotenv expands it in any quotes.
      warning: /\\(\\|$)/.test(content) ? warnBackslash : undefined,
    };
  if (content.match(escape)?.some((sequence) => /[abfv0']/.test(sequence)))
    return {
      error: 'programs disagree about an escape in these double quotes: double the backslash, or use single quotes',
    };
  const value = content.replace(escape, decode);
  return {
    value,
    hasReference: dollar.test(value),
    warning: /\\[t"\\$]/.test(content) ? warnEscape : undefined,
    template: content.replace(escape, (sequence) => doubleDollars(decode(sequence))),
  };
}

/** Returns the error for a mistake that other readers accept. */
function mistakeIn(line: string, value: string): string | undefined {
  if (/^[“”„‘’]/.test(value)) return 'the curly quotes would be part of the value: use straight quotes';
  if (value.endsWith('\\'))
    return 'the final backslash does not continue the line: remove it, or put the value in single quotes';
  if (/^[ \t]*export[ \t]+[^\s=]+=\S*[ \t]+\w+=/.test(line))
    return 'everything after the first = would be one value: write one variable on each line, or put the value in quotes';
  return undefined;
}

/** Takes a value without quotes from the end of a line. */
function plainValue(line: string, end: string): Partial<Assignment> {
  const value = end
    .replace(/[ \t]#.*/s, '')
    .replace(trailingSpaces, '')
    .replace(leadingSpaces, '');
  if (/^([#\p{White_Space}]|`.*`$)/su.test(value)) return { error: needsQuotes };
  const error = mistakeIn(line, value);
  if (error) return { error };
  const warning = disputedHash.test(end) ? warnHash : undefined;
  return { value, template: value, hasReference: dollar.test(value), warning };
}

/** Reads the first line of a text, and any further lines of its value. */
export function readAssignment(text: string): Assignment {
  const [line = ''] = text.split('\n', 1);
  const { length } = line;
  if (blank.test(line)) return { length };
  const [prefix, name] = assignmentStart.exec(line) ?? [];
  if (!prefix)
    return {
      length,
      error: 'expected NAME=VALUE, with only ASCII before the =; a value of several lines must be in quotes',
    };
  if (namelessExport.test(line)) return { name, length, error: 'export is followed by no name: add the missing name' };
  const end = line.slice(prefix.length);
  const start = length - end.replace(leadingSpaces, '').length;
  const [all, inQuotes = '', after = ''] = quoted.exec(text.slice(start)) ?? [];
  if (all && blank.test(after)) return { ...quotedValue(inQuotes), name, length: start + all.length };
  // A backtick that is not closed is ordinary text.
  if (!/["']/.test(line.charAt(start))) return { ...plainValue(line, end), name, length };
  return {
    name,
    length,
    error: all ? 'text follows the closing quote, or a quote is missing' : 'the closing quote is missing',
  };
}

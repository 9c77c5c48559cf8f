import { toError } from '../api/errors';
import { readAssignment, type Assignment } from './envAssignment';
import { expand, refersTo } from './envExpansion';

// The rules are those of kmsd secret put --env-file, and one file of cases tests both.
// Messages quote nothing, because any line may be a part of a value.

interface Options {
  /** Replace references, such as ${NAME}, as Docker Compose does. */
  expand: boolean;
  /** The limit for all expanded values together. */
  maxBytes: number;
}

export interface EnvFile {
  /** Is empty if there are errors. */
  values: Map<string, string>;
  /** Names the lines whose references or $$ were kept as text. */
  references?: string;
  errors: string[];
  warnings: string[];
  /** The errors for references to the file's own names, which keep it from being stored. */
  ownReferences: string[];
}

/** Keeps a message short if a file is of another kind altogether. */
const maxRanges = 20;

/** Returns a text such as "line 3" or "lines 3, 7-9". */
function formatLines(lines: number[]): string {
  const firsts = lines.filter((line, i) => lines[i - 1] !== line - 1);
  const lasts = lines.filter((line, i) => lines[i + 1] !== line + 1);
  const ranges = firsts.map((first, i) => (first === lasts[i] ? first : [first, lasts[i]].join('-')));
  const firstOmitted = firsts[maxRanges];
  const more = firstOmitted === undefined ? '' : ` and ${String(lines.length - lines.indexOf(firstOmitted))} more`;
  return `${lines.length === 1 ? 'line' : 'lines'} ${ranges.slice(0, maxRanges).join(', ')}${more}`;
}

/** Groups lines by what is wrong with them. */
class Findings extends Map<string, number[]> {
  add(line: number, reason: string) {
    if (!this.has(reason)) this.set(reason, []);
    this.get(reason)?.push(line);
  }

  messages(): string[] {
    return Array.from(this, ([reason, lines]) => `${formatLines(lines)}: ${reason}`);
  }
}

const byteLength = (text = '') => new TextEncoder().encode(text).length;

class Parser {
  readonly values = new Map<string, string>();
  /** The templates whose references were kept as text, by line. */
  readonly references = new Map<number, string>();
  readonly errors = new Findings();
  readonly warnings = new Findings();
  private readonly options: Options;
  private size = 0;

  constructor(options: Options) {
    this.options = { ...options };
  }

  /** Sets the name even after an error, so that references to it cause no further ones. */
  add({ name, value = '', template = '', hasReference, error, warning }: Assignment, line: number) {
    if (error) this.errors.add(line, error);
    if (!name) return;
    if (value.includes('\0')) this.errors.add(line, 'this is not valid text: save the file as UTF-8');
    if (value.includes('\ufffd')) this.errors.add(line, damagedCharacter);
    if (warning) this.warnings.add(line, warning);
    if (this.options.expand) {
      this.size -= byteLength(this.values.get(name));
      this.values.set(name, this.expanded(template, line));
      return;
    }
    if (hasReference) this.references.set(line, template);
    this.values.set(name, value);
  }

  private expanded(template: string, line: number): string {
    let value = '';
    try {
      for (const piece of expand(template, this.values)) {
        this.size += byteLength(piece);
        if (this.size > this.options.maxBytes) {
          this.options.expand = false; // The remaining lines are only checked.
          throw new Error(`the expanded values exceed the limit of ${this.options.maxBytes} bytes: split the file`);
        }
        value += piece;
      }
    } catch (error) {
      this.errors.add(line, toError(error).message);
    }
    return value;
  }
}

const damagedCharacter = 'the value contains U+FFFD, which replaces a damaged character: type that character again';
const ownReference =
  'a reference names a variable of this file: select Expand references, or keep the text in single quotes';
const wrappedBase64 =
  'this looks like the end of the base64 value above: join the two lines, or if it is a variable, put its value in quotes';

/** Reports whether a line is the rest of the previous line's value, and an assignment only by its padding. */
function continuesBase64(previous: string, line: string): boolean {
  const [, name, padding = ''] = /^\s*([A-Za-z0-9]+)(==?)\s*$/.exec(line) ?? [];
  if (!name || (name + padding).length % 4 !== 0) return false;
  if (padding === '=' && /^([A-Z][A-Z0-9]*|[a-z][a-z0-9]*)$/.test(name)) return false;
  const [, start] = /^[^=]*=\s*((?:[A-Za-z0-9+/]{12})?[A-Za-z0-9+/]{64})\s*$/.exec(previous) ?? [];
  return start !== undefined && !/^[0-9a-f]*$/i.test(start);
}

const refusal = (errors: string[]): EnvFile => ({ values: new Map(), errors, warnings: [], ownReferences: [] });

/** Returns the variables of a .env file, or all that is wrong with it. */
export function parseEnvFile(file: string, options: Options): EnvFile {
  if (file.length > 1 << 20) return refusal(['the file is larger than 1 MiB']);
  const parser = new Parser(options);
  let text = file.replace(/^\ufeff/, '').replace(/\r\n?/g, '\n');
  let line = 1;
  let previous = '';
  while (text !== '') {
    const assignment = readAssignment(text);
    const read = text.slice(0, assignment.length);
    parser.add(continuesBase64(previous, read) ? { ...assignment, error: wrappedBase64 } : assignment, line);
    line += read.split('\n').length;
    previous = read;
    text = text.slice(assignment.length + 1);
  }
  if (parser.errors.size > 0) return refusal(parser.errors.messages());
  if (parser.values.size === 0) return refusal(['the file sets no variable']);
  const { values, references, warnings } = parser;
  const own = new Findings();
  for (const [at, template] of references) if (refersTo(template, values)) own.add(at, ownReference);
  return {
    values,
    references: references.size > 0 ? formatLines([...references.keys()]) : undefined,
    errors: [],
    warnings: warnings.messages(),
    ownReferences: own.messages(),
  };
}

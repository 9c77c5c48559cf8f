import { applyEdits, createScanner, format, modify, parseTree, printParseErrorCode } from 'jsonc-parser';
import type { ParseError } from 'jsonc-parser';

// These functions change only white space, or add text. JSON.parse and JSON.stringify would also round
// long numbers and drop repeated names, and so change what a policy means.

export interface Statement {
  Sid?: string;
  Effect?: string;
  Principal?: Principals;
  NotPrincipal?: Principals;
  Action?: OneOrMany<string>;
  NotAction?: OneOrMany<string>;
  Resource?: OneOrMany<string>;
  NotResource?: OneOrMany<string>;
  Condition?: Record<string, Record<string, OneOrMany<string | number | boolean>>>;
}

export type OneOrMany<Value> = Value | Value[];
export type Principals = string | Record<string, OneOrMany<string>>;

/** An error or warning. Offsets count UTF-16 units, and are absent if it concerns the whole policy. */
export interface Problem {
  severity: 'error' | 'warning';
  /** The server's name for the kind of problem. */
  code?: string;
  message: string;
  from?: number;
  to?: number;
}

const maxKeyPolicyBytes = 32_768;
const formattingOptions = { tabSize: 2, insertSpaces: true, eol: '\n' };

const syntaxMessages: Partial<Record<ReturnType<typeof printParseErrorCode>, string>> = {
  InvalidSymbol: 'This is not valid JSON. Names and text need double quotes.',
  PropertyNameExpected: 'A name in double quotes is missing, or there is a comma too many.',
  ValueExpected: 'A value is missing, or there is a comma too many.',
  ColonExpected: 'A colon is missing before this.',
  CommaExpected: 'A comma is missing before this.',
  CloseBraceExpected: 'A closing } is missing.',
  CloseBracketExpected: 'A closing ] is missing.',
  EndOfFileExpected: 'There is text after the end of the policy.',
  InvalidCommentToken: 'Policies cannot contain comments.',
  UnexpectedEndOfString: 'A closing double quote is missing.',
};

export function list<Value>(value: OneOrMany<Value> | undefined): Value[] {
  if (value === undefined) return [];
  return Array.isArray(value) ? value : [value];
}

/** Returns the first syntax error. Later ones are mostly its consequences. */
export function syntaxProblem(text: string): Problem | undefined {
  const errors: ParseError[] = [];
  try {
    parseTree(text, errors, { disallowComments: true });
  } catch {
    return { severity: 'error', message: 'The policy is nested too deeply.' };
  }
  const [first] = errors;
  if (!first) return undefined;
  const message = syntaxMessages[printParseErrorCode(first.error)] ?? 'This is not valid JSON.';
  return { severity: 'error', message, from: first.offset, to: first.offset + first.length };
}

/** Removes all white space between tokens. Text that is not JSON is returned unchanged. */
export function compact(text: string): string {
  if (syntaxProblem(text)) return text;
  const scanner = createScanner(text, true);
  const tokens: string[] = [];
  for (scanner.scan(); scanner.getTokenOffset() < text.length; scanner.scan()) {
    tokens.push(text.slice(scanner.getTokenOffset(), scanner.getPosition()));
  }
  return tokens.join('');
}

/** Indents a policy, in the same way whatever its layout was. Text that is not JSON is returned unchanged. */
export function formatPolicy(text: string): string {
  if (syntaxProblem(text)) return text;
  const plain = compact(text);
  return applyEdits(plain, format(plain, undefined, formattingOptions));
}

export function samePolicy(first: string, second: string): boolean {
  return compact(first) === compact(second);
}

/** Returns a text that stays the same when the server stores a policy, which turns an account's ID into its ARN. */
export function comparable(text: string): string {
  return compact(text).replace(/"arn:aws:iam::(\d{12}):root"/g, '"$1"');
}

/** Returns the text to send. Indentation counts toward the size limit, so a long policy loses it. */
export function withinSizeLimit(text: string): string {
  return new TextEncoder().encode(text).length > maxKeyPolicyBytes ? compact(text) : text;
}

/** Returns the statements of a policy that the server has accepted. */
export function statementsOf(text: string): Statement[] {
  return list((JSON.parse(text) as { Statement?: OneOrMany<Statement> }).Statement);
}

function statementNode(text: string) {
  return parseTree(text)?.children?.find((member) => member.children?.[0]?.value === 'Statement')?.children?.[1];
}

export function isJsonObject(text: string): boolean {
  return text.trimStart().startsWith('{') && !syntaxProblem(text);
}

/** Splits a policy into its statements and the text around them, all without white space. */
export function splitPolicy(text: string): { start: string; statements: string[]; end: string } | undefined {
  const plain = compact(text);
  const all = syntaxProblem(plain) ? undefined : statementNode(plain);
  if (!all) return undefined;
  const nodes = all.type === 'array' ? (all.children ?? []) : [all];
  const statements = nodes.map(({ offset, length }) => plain.slice(offset, offset + length));
  return { start: plain.slice(0, all.offset), statements, end: plain.slice(all.offset + all.length) };
}

/** Appends a statement to a policy, which must be a JSON object. */
export function withStatement(text: string, statement: Statement): string {
  const old = statementNode(text);
  if (old && old.type !== 'array') {
    const content = `[${text.slice(old.offset, old.offset + old.length)}]`;
    return withStatement(applyEdits(text, [{ offset: old.offset, length: old.length, content }]), statement);
  }
  return formatPolicy(applyEdits(text, modify(text, ['Statement', -1], statement, {})));
}

/** Returns the line and column of an offset, both counted from 1. */
export function positionOf(text: string, offset: number): { line: number; column: number } {
  const lines = text.slice(0, offset).split('\n');
  return { line: lines.length, column: (lines.at(-1)?.length ?? 0) + 1 };
}

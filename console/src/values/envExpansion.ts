type Values = ReadonlyMap<string, string>;

/** Limits the nesting of references, as in ${A:-${B}}. */
const maxDepth = 16;
export const dollar = /\$(?:[${]|[A-Za-z_]\w*)/;
const braced = /^([A-Za-z_]\w*)(?:(:?)([-+?])([^\n]*))?$/;

/** Reports whether a template has a reference to one of the variables. */
export function refersTo(template: string, values: Values): boolean {
  return [...template.matchAll(/\$\$|\$\{?([A-Za-z_]\w*)/g)].some(([, name]) => name !== undefined && values.has(name));
}

/** Splits the text after an opening brace. Both parts are empty if that is not closed. */
function cutAtClosingBrace(text: string): [string, string] {
  let open = 1;
  for (let i = 0; i < text.length; i++) {
    if (text[i] === '{') open++;
    if (text[i] === '}') open--;
    if (open === 0) return [text.slice(0, i), text.slice(i + 1)];
  }
  return ['', ''];
}

/** Returns the pieces of a reference's value, such as that of NAME or NAME:-default. */
function resolve(reference: string, values: Values, depth: number): Iterable<string> {
  const [, name, colon, operator, operand = ''] = braced.exec(reference) ?? [];
  if (!name || depth >= maxDepth)
    throw new Error('expected ${NAME} or ${NAME:-default}: to keep the text, put the value in single quotes');
  const value = values.get(name) ?? '';
  const isSet = colon ? value !== '' : values.has(name);
  if (operator === (isSet ? '+' : '-')) return expand(operand, values, depth + 1);
  if (operator === '+' || isSet) return [value];
  if (operator === '?') throw new Error('a reference with ? requires a value that no line above sets');
  throw new Error('a $ refers to a name that no line above sets: set it there, or put the value in single quotes');
}

/** Yields a template's value in pieces, so that the caller can stop at a limit. Throws at a bad reference. */
export function* expand(template: string, values: Values, depth = 0): Iterable<string> {
  let rest = template;
  for (let match = dollar.exec(rest); match; match = dollar.exec(rest)) {
    const [token] = match;
    yield rest.slice(0, match.index);
    rest = rest.slice(match.index + token.length);
    let reference = token.slice(1);
    if (token === '${') [reference, rest] = cutAtClosingBrace(rest);
    yield* token === '$$' ? ['$'] : resolve(reference, values, depth);
  }
  yield rest;
}

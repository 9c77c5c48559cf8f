/** A member of a JSON object. */
export interface Field {
  name: string;
  value: string;
  /** The value is JSON text, because it is not a string. */
  json?: boolean;
}

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

export function isBrokenJson(text: string): boolean {
  return /^\s*(\{|\[\s*[{"])/.test(text) && !isJson(text);
}

/** Splits a JSON object. JSON.parse would round large numbers, reorder members and drop those with the same name. */
export function parseFields(text: string): Field[] | undefined {
  if (!/^\s*\{/.test(text) || !isJson(text)) return undefined;
  const fields: Field[] = [];
  let [depth, start, colon] = [0, text.indexOf('{'), 0];
  for (const { 0: token, index } of text.matchAll(/"(?:[^"\\]|\\.)*"|[{}[\],:]/g)) {
    if (depth === 1 && token === ':') colon = index;
    if (depth === 1 && colon > start && (token === ',' || token === '}')) {
      const name = JSON.parse(text.slice(start + 1, colon)) as string;
      const value = text.slice(colon + 1, index).trim();
      fields.push(value.startsWith('"') ? { name, value: JSON.parse(value) as string } : { name, value, json: true });
      start = index;
    }
    depth += Number(token === '{' || token === '[') - Number(token === '}' || token === ']');
  }
  return fields;
}

function encoded({ value, json }: Field): string {
  return json && isJson(value) ? value : JSON.stringify(value);
}

export function formatFields(fields: Field[]): string {
  return `{${fields.map((field) => `${JSON.stringify(field.name)}:${encoded(field)}`).join(',')}}`;
}

export interface Difference {
  name: string;
  before?: string;
  after?: string;
}

/** Compares two objects by their fields, and anything else as a whole. */
export function compareValues(before: string, after: string): Difference[] {
  const [a, b] = [before, after]
    .map(parseFields)
    .map((fields) => fields && new Map(fields.map((field) => [field.name, field])));
  if (!a || !b) return [{ name: 'The whole value', before, after }];
  return [...new Set([...a.keys(), ...b.keys()])].map((name) => {
    const [old, now] = [a.get(name), b.get(name)];
    // Only JSON shows how the string "1" differs from the number.
    if (old && now && old.json !== now.json) return { name, before: encoded(old), after: encoded(now) };
    return { name, before: old?.value, after: now?.value };
  });
}

/** A member of a JSON object. */
export interface Field {
  name: string;
  value: string;
  /** The type of a stored value that is not a string. The value is then JSON text. */
  json?: string;
}

/** Returns the type of a JSON text, such as "number", or undefined if it is invalid. */
export function jsonType(text: string): string | undefined {
  if (!isJson(text)) return undefined;
  const value: unknown = JSON.parse(text);
  if (value === null) return 'null';
  return Array.isArray(value) ? 'array' : typeof value;
}

function isJson(text: string): boolean {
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
      fields.push(
        value.startsWith('"') ? { name, value: JSON.parse(value) as string } : { name, value, json: jsonType(value) },
      );
      start = index;
    }
    depth += Number(token === '{' || token === '[') - Number(token === '}' || token === ']');
  }
  return fields;
}

/** A field keeps its type if its text fits that, and is a string otherwise. So digits that replace null are a string. */
function encoded({ value, json }: Field): string {
  return json && jsonType(value) === json ? value : JSON.stringify(value);
}

export function formatFields(fields: Field[]): string {
  return `{${fields.map((field) => `${JSON.stringify(field.name)}:${encoded(field)}`).join(',')}}`;
}

function byName(text: string): Map<string, Field> | undefined {
  const fields = parseFields(text);
  return fields && new Map(fields.map((field) => [field.name, field]));
}

/** Returns the names of the fields that only the first value has. */
export function lostFields(before: string, after: string): string[] {
  const kept = byName(after);
  return [...(byName(before)?.keys() ?? [])].filter((name) => !kept?.has(name));
}

/**
 * Applies the changes from `base` to `mine` to another object. `contested` names the fields that the other one has
 * changed differently. It returns undefined unless all three are objects.
 */
export function mergeFields(base: string, mine: string, theirs: string) {
  const [before, edited, merged] = [base, mine, theirs].map(byName);
  if (!before || !edited || !merged) return undefined;
  const same = (a?: Field, b?: Field) => (a && encoded(a)) === (b && encoded(b));
  const contested: string[] = [];
  for (const name of new Set([...before.keys(), ...edited.keys()])) {
    const [old, own, other] = [before.get(name), edited.get(name), merged.get(name)];
    if (same(old, own)) continue;
    if (!same(other, old) && !same(other, own)) contested.push(name);
    if (own) merged.set(name, own);
    else merged.delete(name);
  }
  return { fields: [...merged.values()], contested };
}

export interface Difference {
  name: string;
  before?: string;
  after?: string;
}

/** Compares two objects by their fields, and anything else as a whole. */
export function compareValues(before: string, after: string): Difference[] {
  const [a, b] = [before, after].map(byName);
  if (!a || !b) return [{ name: 'The whole value', before, after }];
  return [...new Set([...a.keys(), ...b.keys()])].map((name) => {
    const [old, now] = [a.get(name), b.get(name)];
    // Only JSON shows how the string "1" differs from the number.
    if (old && now && old.json !== now.json) return { name, before: encoded(old), after: encoded(now) };
    return { name, before: old?.value, after: now?.value };
  });
}

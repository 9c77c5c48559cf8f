import type { Activity, Bucket, Caller, OperationCount } from './activity';

/** Each part takes the server about a second at most. */
const maxParts = 10;

/** Combines the items that have the same name. The order is that of their first occurrence. */
function union<Item>(items: Item[], name: (item: Item) => string, add: (first: Item, second: Item) => Item): Item[] {
  const all = new Map<string, Item>();
  for (const item of items) {
    const first = all.get(name(item));
    all.set(name(item), first ? add(first, item) : item);
  }
  return [...all.values()];
}

function addOperations(a: OperationCount[] = [], b: OperationCount[] = []): OperationCount[] {
  return union(
    [...a, ...b],
    ({ operation }) => operation,
    (x, y) => ({ ...x, calls: x.calls + y.calls, errors: (x.errors ?? 0) + (y.errors ?? 0) }),
  ).toSorted((x, y) => y.calls - x.calls);
}

function addBuckets(a: Bucket, b: Bucket): Bucket {
  return { start: a.start, operations: addOperations(a.operations, b.operations) };
}

function addCallers(newer: Caller, older: Caller): Caller {
  const operations = addOperations(newer.operations, older.operations);
  return { ...newer, lastUse: newer.lastUse ?? older.lastUse, operations };
}

function byLastUse(a: Caller, b: Caller): number {
  return (b.lastUse ?? '').localeCompare(a.lastUse ?? '');
}

function merge(newer: Activity, older: Activity): Activity {
  const callers = [...(newer.callers ?? []), ...(older.callers ?? [])];
  return {
    ...older,
    until: newer.until,
    buckets: union([...(older.buckets ?? []), ...(newer.buckets ?? [])], ({ start }) => start, addBuckets),
    operations: addOperations(newer.operations, older.operations),
    callers: union(callers, ({ principal }) => principal, addCallers).toSorted(byLastUse),
    moreCallers: [newer, older].some((part) => part.moreCallers),
    workloads: union(
      [...(newer.workloads ?? []), ...(older.workloads ?? [])],
      ({ kind, name }) => kind + name,
      (first) => first,
    ),
    moreWorkloads: [newer, older].some((part) => part.moreWorkloads),
    incomplete: [newer, older].some((part) => part.incomplete),
  };
}

/** Asks for earlier and earlier parts of a period that the server cannot count at once. */
export async function wholeActivity(load: (until?: number) => Promise<Activity>): Promise<Activity> {
  let whole = await load();
  for (let parts = 1; whole.truncated && parts < maxParts; parts++) {
    whole = merge(whole, await load(Date.parse(whole.since) / 1000 - 1));
  }
  return whole;
}

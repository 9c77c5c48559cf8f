export interface ListPage<Item> {
  items: Item[] | null;
  /** Absent or empty on the last page. */
  next?: string;
}

/** Reads a paged list to its end. */
export async function allPages<Item>(read: (marker?: string) => Promise<ListPage<Item>>): Promise<Item[]> {
  const all: Item[] = [];
  let marker: string | undefined;
  do {
    const { items, next } = await read(marker);
    all.push(...(items ?? []));
    marker = next;
  } while (marker);
  return all;
}

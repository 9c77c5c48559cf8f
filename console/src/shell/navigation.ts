import type { SideNavigationProps } from '@cloudscape-design/components/side-navigation';
import { routes, type Route } from '../routes';
import { useMay } from '../session/useMay';
import { href } from './router';

type Entry = NonNullable<Route['nav']> & { path: string };

const entries: Entry[] = routes.flatMap(({ path, nav }) => (nav ? [{ ...nav, path }] : []));
const actions = [...new Set(entries.flatMap(({ needs }) => needs))];

/** Returns the path of the navigation entry that a page belongs to. */
export function sectionOf(path: string): string {
  return entries.find((entry) => `${path}/`.startsWith(`${entry.path}/`))?.path ?? '/';
}

/** Returns the navigation entries that the user may open. */
export function useOffered(): { offered: Entry[]; loading: boolean } {
  const may = useMay(actions);
  return { offered: entries.filter(({ needs }) => needs.some((action) => may(action))), loading: may.loading };
}

export function navigationItems(offered: Entry[]): SideNavigationProps.Item[] {
  return [...new Set(offered.map(({ section }) => section))].map((section) => ({
    type: 'section',
    text: section,
    items: offered
      .filter((entry) => entry.section === section)
      .map(({ text, path }) => ({ type: 'link', text, href: href(path) })),
  }));
}

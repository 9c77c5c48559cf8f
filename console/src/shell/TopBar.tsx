import TopNavigation, { type TopNavigationProps } from '@cloudscape-design/components/top-navigation';
import { href } from './router';
import { themes, useTheme } from './theme';

export type Menu = TopNavigationProps.MenuDropdownUtility;

/** Returns the items and the handler of a menu in which one item is selected. */
export function choices(texts: Record<string, string>, selected: string, select: (id: string) => void) {
  const menu: Menu = {
    type: 'menu-dropdown',
    items: Object.entries(texts).map(([id, text]) => ({ id, text, itemType: 'checkbox', checked: id === selected })),
    onItemClick: ({ detail }) => select(detail.id),
  };
  return menu;
}

export function TopBar({ menus = [] }: { menus?: Menu[] }) {
  const [theme, selectTheme] = useTheme();
  const appearance: Menu = {
    ...choices(themes, theme, selectTheme),
    iconName: 'light-dark',
    ariaLabel: 'Appearance',
    title: 'Appearance',
  };
  return (
    <div id="top-bar">
      <TopNavigation
        identity={{ href: href('/'), title: 'kmsd', logo: { src: 'icon.svg', alt: 'Logo' } }}
        utilities={[appearance, ...menus]}
      />
    </div>
  );
}

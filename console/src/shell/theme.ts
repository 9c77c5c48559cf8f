import { applyMode, Mode } from '@cloudscape-design/global-styles';
import { useLayoutEffect, useState } from 'react';
import { readPreference, writePreference } from './preferences';

export const themes = { system: 'Same as system', light: 'Light', dark: 'Dark' };

export function useTheme(): [string, (theme: string) => void] {
  const [theme, setTheme] = useState(() => readPreference('theme') ?? 'system');

  useLayoutEffect(() => {
    const system = matchMedia('(prefers-color-scheme: dark)');
    const apply = () => {
      const dark = theme === 'dark' || (theme !== 'light' && system.matches);
      applyMode(dark ? Mode.Dark : Mode.Light);
      document.documentElement.style.colorScheme = dark ? 'dark' : 'light';
    };
    apply();
    system.addEventListener('change', apply);
    return () => system.removeEventListener('change', apply);
  }, [theme]);

  const select = (next: string) => {
    writePreference('theme', next);
    setTheme(next);
  };
  return [theme, select];
}

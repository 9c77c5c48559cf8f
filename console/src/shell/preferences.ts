// The only things that the console keeps between visits. Browsers can refuse access to storage.

type Preference = 'theme' | 'region' | 'ended';

export function readPreference(name: Preference): string | null {
  try {
    return localStorage.getItem(`kmsd.${name}`);
  } catch {
    return null;
  }
}

export function writePreference(name: Preference, value: string): void {
  try {
    localStorage.setItem(`kmsd.${name}`, value);
  } catch {
    // The choice then lasts until the page is closed.
  }
}

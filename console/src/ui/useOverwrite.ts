import { useState } from 'react';
import { ApiError, unlessDenied } from '../api/errors';

/** Settings by the names that messages give them, such as "the description". One that is not set is undefined. */
export type Settings = Record<string, string | number | boolean | undefined>;

export function changedMeanwhile(settings: string[]): Error {
  const names = new Intl.ListFormat('en').format(settings);
  return new Error(`Somebody else has changed ${names} meanwhile. Close this dialog to see that, and start again.`);
}

/**
 * Keeps a dialog from undoing a change that was made since its page was loaded. The APIs have no conditional
 * writes, so it reads the settings again just before sending. Without `read`, or the permission, nothing is compared.
 */
export function useOverwrite(shown: Settings, read?: () => Promise<Settings>) {
  // The page may reload behind the dialog.
  const [seen] = useState(shown);
  const [attempts, setAttempts] = useState<Settings[]>([]);

  async function compare(wanted: Settings): Promise<void> {
    const now = await read?.().catch(unlessDenied);
    if (!now) return;
    const isExpected = (name: string) =>
      [seen, wanted, ...attempts.filter((attempt) => name in attempt)].some((own) => own[name] === now[name]);
    const changed = Object.keys(wanted).filter((name) => !isExpected(name));
    if (changed.length > 0) throw changedMeanwhile(changed);
  }

  async function matches(wanted: Settings): Promise<boolean> {
    if (!read) throw new ApiError('AccessDenied', 'You may not read the current state.', 403);
    const now = await read();
    return Object.keys(wanted).every((name) => now[name] === wanted[name]);
  }

  return {
    /** Returns the settings that must be sent: the edited ones, and those that a failed attempt may have changed. */
    edited(draft: Settings): Settings {
      const names = [seen, draft, ...attempts].flatMap((settings) => Object.keys(settings));
      const isDue = (name: string) => draft[name] !== seen[name] || attempts.some((attempt) => name in attempt);
      return Object.fromEntries(names.filter(isDue).map((name) => [name, draft[name]]));
    },
    /** Returns the props for an ActionDialog whose calls set these settings. */
    sets: (wanted: Settings) => ({
      before: () => compare(wanted),
      applied: () => matches(wanted),
      onWritten: () => setAttempts((earlier) => [...earlier, wanted]),
    }),
  };
}

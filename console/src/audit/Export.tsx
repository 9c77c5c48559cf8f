import ButtonDropdown from '@cloudscape-design/components/button-dropdown';
import { useEffect, useRef } from 'react';
import { toError } from '../api/errors';
import { useNotify } from '../ui/notifications';
import { useAction } from '../ui/useAction';
import { toCsv, toJson } from './files';
import { describeFound, hasGaps, readMore, type Found, type Search } from './useEvents';

const most = { events: 50_000, pages: 200 };

function download(name: string, text: string): void {
  const url = URL.createObjectURL(new Blob([text], { type: 'application/octet-stream' }));
  Object.assign(document.createElement('a'), { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), 60_000);
}

/** Saves all results of a search, not only those that are shown. */
export function Export({ found }: { found?: Found }) {
  const notify = useNotify();
  const running = useRef<AbortController>(undefined);
  useEffect(() => () => running.current?.abort(), []);
  const save = useAction(async (search: Search, format: string) => {
    const { signal } = (running.current = new AbortController());
    try {
      const all = await readMore({ search, events: [] }, signal, most);
      const partial = all.next !== undefined || hasGaps(all);
      download(
        `audit-events${partial ? '-partial' : ''}.${format}`,
        format === 'csv' ? toCsv(all.events) : toJson(all.events),
      );
      notify(
        partial ? 'warning' : 'success',
        `Exported ${describeFound(all)}.${all.next ? ' For older ones, choose an earlier time.' : ''}`,
      );
    } catch (error) {
      if (!signal.aborted) notify('error', `Nothing was exported: ${toError(error).message}`);
    }
  });
  return (
    <ButtonDropdown
      items={[
        { id: 'csv', text: 'CSV' },
        { id: 'json', text: 'JSON' },
      ]}
      disabled={!found}
      loading={save.running}
      loadingText="Exporting"
      onItemClick={({ detail }) => {
        if (found) save.run(found.search, detail.id);
      }}
    >
      Export
    </ButtonDropdown>
  );
}

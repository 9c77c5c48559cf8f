import { ListKMIPClients, type KMIPCertificate, type KMIPClient } from '../api/admin.gen';
import type { Client } from '../api/client';
import { serverNow } from '../api/clock';
import { allPages } from '../api/pages';
import { href } from '../shell/router';

export const clientsCrumb = { text: 'KMIP clients', href: href('/kmip/clients') };

export function clientHref(name: string): string {
  return href(`/kmip/clients/${encodeURIComponent(name)}`);
}

export function listClients(client: Client, signal: AbortSignal): Promise<KMIPClient[]> {
  return allPages(async (marker) => {
    const { clients, nextMarker } = await client.admin(ListKMIPClients, { marker }, { signal });
    return { items: clients, next: nextMarker };
  });
}

/** kmsd status warns from the same time on. */
const noticeMs = 30 * 86_400_000;

export type Status = 'valid' | 'expiring' | 'expired' | 'oneExpired' | 'noRole';

export function certificateStatus({ expires }: KMIPCertificate, now = serverNow()): Status {
  const remaining = Date.parse(expires) - now;
  if (remaining <= 0) return 'expired';
  return remaining <= noticeMs ? 'expiring' : 'valid';
}

/** Considers both key pairs of a client that has two, because it may use either. */
export function clientStatus(
  { role, certificates }: Pick<KMIPClient, 'role' | 'certificates'>,
  now = serverNow(),
): Status {
  const all = (certificates ?? []).map((certificate) => certificateStatus(certificate, now));
  if (!role) return 'noRole';
  if (all.every((status) => status === 'expired')) return 'expired';
  if (all.includes('expired')) return 'oneExpired';
  return all.includes('expiring') ? 'expiring' : 'valid';
}

export function firstExpiry({ certificates }: KMIPClient): string | undefined {
  return certificates?.map(({ expires }) => expires).sort()[0];
}

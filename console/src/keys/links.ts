import { href } from '../shell/router';

export const keysCrumb = () => ({ text: 'Keys', href: href('/keys') });

export function keyHref(keyId: string, query?: { tab?: string; region?: string }): string {
  return href(`/keys/${encodeURIComponent(keyId)}`, query);
}

export function editPolicyHref(keyId: string): string {
  return href(`/keys/${encodeURIComponent(keyId)}/policy`);
}

/** Returns an alias without its prefix, which all aliases share. */
export function aliasName(alias: string): string {
  return alias.replace(/^alias\//, '');
}

/** Returns what KMS accepts for a key's ID, ARN or alias. The alias may lack its prefix. */
export function keyReference(name: string): string {
  return /^(arn:|alias\/|mrk-[\da-f]{32}$|[\da-f-]{36}$)/.test(name) ? name : `alias/${name}`;
}

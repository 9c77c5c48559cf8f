import { useMayOnNew } from './useMay';

export const findPrefixes = 'To list your prefixes, run kmsd whoami.';
export const outsidePrefix = `You may not use this name. It must be under a prefix that your team owns. ${findPrefixes}`;

/** Reports whether the user creates resources as a member of a team that owns a prefix. It is undefined at first. */
export function useOwnsPrefix(): boolean | undefined {
  const may = useMayOnNew(['kmsd:ExplainAccess', 'kms:UntagResource', 'kms:CreateGrant']);
  if (may.loading) return undefined;
  // Among those who create resources, only the owners of a prefix have this set of rights.
  return may('kmsd:ExplainAccess') && !may('kms:UntagResource') && !may('kms:CreateGrant');
}

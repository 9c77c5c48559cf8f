import FormField from '@cloudscape-design/components/form-field';
import { useState } from 'react';
import { PrincipalInput } from '../../policy/PrincipalInput';
import { usePrincipals } from '../../policy/usePrincipals';

/** Returns the parameter of ListGrants that selects a grant's ID or a grantee. */
export function grantFilter(wanted: string): object {
  if (!wanted) return {};
  if (/^[0-9a-f]{64}$/.test(wanted)) return { GrantId: wanted };
  return wanted.endsWith('.amazonaws.com') ? { GranteeServicePrincipal: wanted } : { GranteePrincipal: wanted };
}

export function GrantFilter({ onChange }: { onChange: (wanted: string) => void }) {
  const principals = usePrincipals();
  const [text, setText] = useState('');
  const type = (typed: string) => {
    setText(typed);
    if (!typed) onChange('');
  };
  return (
    <FormField label="Grantee or grant ID">
      <PrincipalInput principals={principals} value={text} onChange={type} onSelect={onChange} />
    </FormField>
  );
}

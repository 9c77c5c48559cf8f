import Button from '@cloudscape-design/components/button';
import FormField from '@cloudscape-design/components/form-field';
import RadioGroup from '@cloudscape-design/components/radio-group';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import type { OidcConfig } from '../session/config';
import { ErrorAlert } from '../ui/ErrorAlert';
import { useAction } from '../ui/useAction';
import { beginOidc } from './oidc';

function roleItem(arn: string) {
  return { value: arn, label: arn.split('/').pop(), description: `Account ${arn.split(':')[4] ?? ''}` };
}

export function OidcForm({ config }: { config: OidcConfig }) {
  const [role, setRole] = useState(config.roles[0] ?? '');
  const begin = useAction(() => beginOidc(config, role));
  return (
    <SpaceBetween size="m">
      {config.roles.length > 1 && (
        <FormField label="Role" stretch>
          <RadioGroup
            items={config.roles.map(roleItem)}
            value={role}
            onChange={({ detail }) => setRole(detail.value)}
          />
        </FormField>
      )}
      {begin.error && <ErrorAlert error={begin.error} header="You are not signed in" />}
      <Button variant="primary" onClick={() => begin.run()} loading={begin.running} fullWidth>
        Continue with {new URL(config.issuer).hostname}
      </Button>
    </SpaceBetween>
  );
}

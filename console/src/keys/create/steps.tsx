import Alert from '@cloudscape-design/components/alert';
import Checkbox from '@cloudscape-design/components/checkbox';
import Container from '@cloudscape-design/components/container';
import FormField from '@cloudscape-design/components/form-field';
import Header from '@cloudscape-design/components/header';
import Select from '@cloudscape-design/components/select';
import SpaceBetween from '@cloudscape-design/components/space-between';
import Tiles from '@cloudscape-design/components/tiles';
import { PrincipalPicker } from '../../policy/PrincipalInput';
import { usePrincipals } from '../../policy/usePrincipals';
import { useMayOnNew } from '../../session/useMay';
import { Loading } from '../../ui/Loaded';
import { AliasField, DaysField, DescriptionField, rotationPeriods, TagsField } from '../fields';
import { keyTypes, specName, symmetric } from '../kinds';
import type { PlannedLevel, StepProps } from './plan';

function SpecField({ plan: { type, spec }, change }: StepProps) {
  const options = type.specs.map((value) => ({ value, label: specName(value), labelTag: value }));
  return (
    <FormField label="Algorithm" description="Keep the default unless the other party needs another.">
      <Select
        options={options}
        selectedOption={options.find(({ value }) => value === spec) ?? null}
        onChange={({ detail }) => change({ spec: detail.selectedOption.value ?? spec })}
      />
    </FormField>
  );
}

export function TypeStep({ plan, change }: StepProps) {
  const choose = (chosen: string) => {
    const type = keyTypes.find(({ id }) => id === chosen) ?? symmetric;
    change({ type, spec: type.specs[0] });
  };
  const rotatable = plan.type === symmetric;
  return (
    <Container>
      <SpaceBetween size="l">
        <FormField label="What is the key for?" description="This cannot be changed later." stretch>
          <Tiles
            columns={2}
            items={keyTypes.map(({ id, label, description }) => ({ value: id, label, description }))}
            value={plan.type.id}
            onChange={({ detail }) => choose(detail.value)}
          />
        </FormField>
        {plan.type !== symmetric && <SpecField plan={plan} change={change} />}
        {rotatable && (
          <Checkbox
            checked={plan.rotate}
            description="Old ciphertexts still decrypt."
            onChange={({ detail }) => change({ rotate: detail.checked })}
          >
            Rotate the key automatically
          </Checkbox>
        )}
        {rotatable && plan.rotate && (
          <DaysField
            label="Rotation period"
            range={rotationPeriods}
            value={plan.rotationDays}
            onChange={(rotationDays) => change({ rotationDays })}
          />
        )}
        {!plan.asMember && (
          <Checkbox
            checked={plan.multiRegion}
            description="The key can have replicas in other Regions. This cannot be changed later."
            onChange={({ detail }) => change({ multiRegion: detail.checked })}
          >
            Multi-Region key
          </Checkbox>
        )}
      </SpaceBetween>
    </Container>
  );
}

const memberAdvice = 'Begin with a prefix that your team owns in this Region.';

export function NameStep({ plan, change, aliasError }: StepProps & { aliasError?: string }) {
  const may = useMayOnNew(['kms:CreateAlias', 'kms:TagResource']);
  if (may.loading) return <Loading what="your permissions" />;
  return (
    <SpaceBetween size="l">
      <Container>
        <SpaceBetween size="l">
          {may('kms:CreateAlias') && (
            <AliasField
              value={plan.alias}
              error={aliasError}
              description={plan.asMember ? memberAdvice : undefined}
              onChange={(alias) => change({ alias })}
            />
          )}
          <DescriptionField value={plan.description} onChange={(description) => change({ description })} />
        </SpaceBetween>
      </Container>

      {may('kms:TagResource') && !plan.asMember && (
        <Container header={<Header description="Tags help to find keys, and IAM policies can test them.">Tags</Header>}>
          <TagsField value={plan.tags} onChange={(tags) => change({ tags })} />
        </Container>
      )}
    </SpaceBetween>
  );
}

const holderFields = {
  use: {
    label: 'Key users',
    description: "They can perform the key's cryptographic operations. Usually these are applications or teams.",
  },
  admin: { label: 'Key administrators', description: 'They can change, share and delete the key, but not use it.' },
};

export function HolderFields({ plan: { holders }, change, levels }: StepProps & { levels: PlannedLevel[] }) {
  const principals = usePrincipals();
  return (
    <Container>
      <SpaceBetween size="l">
        {levels.map((level) => (
          <PrincipalPicker
            key={level}
            {...holderFields[level]}
            wholeTeams
            principals={principals}
            value={holders[level]}
            onChange={(arns) => change({ holders: { ...holders, [level]: arns } })}
          />
        ))}
      </SpaceBetween>
    </Container>
  );
}

export function AccessStep(props: StepProps) {
  return (
    <SpaceBetween size="l">
      <HolderFields {...props} levels={['use', 'admin']} />
      <Alert>
        The account's IAM policies can also give access, so the key stays manageable if these roles and users are
        deleted. You can change that in the next step.
      </Alert>
    </SpaceBetween>
  );
}

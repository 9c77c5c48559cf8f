import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import ExpandableSection from '@cloudscape-design/components/expandable-section';
import Header from '@cloudscape-design/components/header';
import Modal from '@cloudscape-design/components/modal';
import SpaceBetween from '@cloudscape-design/components/space-between';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import { useState } from 'react';
import type { Client } from '../api/client';
import type { Call } from '../keys/api';
import { Commands } from '../keys/Commands';
import { useSession } from '../session/context';
import { Code } from '../ui/Code';
import { Empty } from '../ui/Empty';
import { ErrorAlert } from '../ui/ErrorAlert';
import { Loading } from '../ui/Loaded';
import { Table, type TableProps } from '../ui/Table';
import { useLongList } from '../ui/useLongList';
import { useNarrow } from '../ui/useNarrow';
import { send } from './api';
import { isBrokenJson, parseFields, type Field } from './objectFields';
import { useRead, type Read } from './useRead';

export interface Value {
  /** In Base64 if the value is binary. */
  text: string;
  version: string;
  binary?: boolean;
}

/** The output of GetSecretValue or GetParameter. */
interface Output {
  VersionId?: string;
  SecretString?: string;
  SecretBinary?: string;
  Parameter?: { Value: string; Version: number };
}

export async function readValue(client: Client, call: Call, signal?: AbortSignal): Promise<Value> {
  const { Parameter, SecretString = '', SecretBinary, VersionId = '' } = await send<Output>(client, call, signal);
  if (Parameter) return { text: Parameter.Value, version: String(Parameter.Version) };
  if (SecretBinary) return { text: SecretBinary, version: VersionId, binary: true };
  return { text: SecretString, version: VersionId };
}

function columns(masked: boolean, narrow: boolean): TableProps.ColumnDefinition<Field>[] {
  const name = (field: Field) => (
    <span className="wrap">
      {field.name} {field.json && <Box variant="small">JSON {field.json}</Box>}
    </span>
  );
  const value = (field: Field) => <Code text={field.value} label={`Value of ${field.name}`} masked={masked} />;
  const both = (field: Field) => (
    <>
      {name(field)}
      {value(field)}
    </>
  );
  if (narrow) return [{ header: 'Field and value', cell: both }];
  return [
    { header: 'Field', isRowHeader: true, cell: name },
    { header: 'Value', cell: value },
  ];
}

function Content({ text, masked }: { text: string; masked: boolean }) {
  const fields = parseFields(text) ?? [];
  const list = useLongList(fields, { noun: 'fields', pageSize: 25, textOf: ({ name }) => name });
  const narrow = useNarrow();
  const whole = <Code text={text} label="Value" masked={masked} />;
  if (fields.length === 0)
    return (
      <>
        {whole}
        {isBrokenJson(text) && <StatusIndicator type="warning">This is not valid JSON</StatusIndicator>}
      </>
    );
  return (
    <>
      <Table
        {...list}
        variant="embedded"
        ariaLabels={{ tableLabel: 'Fields' }}
        columnDefinitions={columns(masked, narrow)}
      />
      <ExpandableSection headerText="As text">{whole}</ExpandableSection>
    </>
  );
}

function Result({ read: { data, error, running }, masked = false }: { read: Read<Value>; masked?: boolean }) {
  if (running) return <Loading what="the value" />;
  if (error) return <ErrorAlert error={error} what="the value" />;
  if (!data) return <Empty title="The value is hidden">It is not fetched until you choose to show or copy it.</Empty>;
  // Browsers send the text that they translate to a server.
  return (
    <div translate="no">
      <Content text={data.text} masked={masked} />
      <Box variant="small" display="block" padding={{ top: 'xxs' }}>
        Version {data.version}
        {data.binary && '. It is binary, and shown in Base64.'}
      </Box>
    </div>
  );
}

/** Makes the call, GetSecretValue or GetParameter, each time the user asks for the value. */
export function ValuePanel({ call }: { call: Call }) {
  const { client } = useSession();
  const read = useRead<Value>();
  const [masked, setMasked] = useState(false);
  const fetched = read.running || read.data !== undefined;
  const shown = fetched && !masked;
  const load = (mask: boolean) => {
    setMasked(mask);
    read.start((signal) => readValue(client, call, signal));
  };
  const actions = (
    <SpaceBetween direction="horizontal" size="xs">
      <Button onClick={() => load(true)}>Choose what to copy</Button>
      <Button onClick={shown ? read.clear : () => load(false)}>{shown ? 'Hide value' : 'Show value'}</Button>
    </SpaceBetween>
  );
  const header = (
    <Header
      description="You can copy a field without showing it. The audit log records either as a read by you."
      actions={actions}
    >
      Current value
    </Header>
  );
  return (
    <Container header={header} footer={<Commands calls={[call]} />}>
      <Result read={read} masked={masked} />
    </Container>
  );
}

/** A link in a table of versions, which reads one and shows it in a dialog. */
export function VersionValue({ call, version }: { call: Call; version: string }) {
  const { client } = useSession();
  const read = useRead<Value>();
  const footer = (
    <Box float="right">
      <Button onClick={read.clear}>Hide value</Button>
    </Box>
  );
  return (
    <>
      <Button
        variant="inline-link"
        wrapText={false}
        ariaLabel={`Show value of version ${version}`}
        onClick={() => read.start((signal) => readValue(client, call, signal))}
      >
        Show value
      </Button>
      {(read.running || (read.data ?? read.error)) && (
        <Modal visible size="large" header="Value of a version" footer={footer} onDismiss={read.clear}>
          <SpaceBetween size="m">
            <Result read={read} />
            <Commands calls={[call]} expanded />
          </SpaceBetween>
        </Modal>
      )}
    </>
  );
}

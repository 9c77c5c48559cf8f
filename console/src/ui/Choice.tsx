import FormField from '@cloudscape-design/components/form-field';
import Select from '@cloudscape-design/components/select';

interface Props {
  label: string;
  /** The text of each value. */
  options: Record<string, string>;
  value: string;
  onChange: (value: string) => void;
}

/** A labeled list from which exactly one value is selected. */
export function Choice({ label, options, value, onChange }: Props) {
  return (
    <FormField label={label} stretch>
      <Select
        options={Object.entries(options).map(([each, text]) => ({ value: each, label: text }))}
        selectedOption={{ value, label: options[value] ?? value }}
        onChange={({ detail }) => onChange(detail.selectedOption.value ?? value)}
      />
    </FormField>
  );
}

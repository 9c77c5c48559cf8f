import DateRangePicker from '@cloudscape-design/components/date-range-picker';
import FormField from '@cloudscape-design/components/form-field';
import { useQuery } from '../shell/router';
import { formatPeriod, parsePeriod, type Period } from './period';

const presets = ['1-hour', '12-hour', '1-day', '7-day', '30-day'].flatMap((key) => {
  const period = parsePeriod(key);
  return period?.type === 'relative' ? [{ ...period, key }] : [];
});

function validate(period: Period | null) {
  if (parsePeriod(formatPeriod(period) ?? null)) return { valid: true } as const;
  return { valid: false, errorMessage: 'Choose a duration, or a start that is before the end.' } as const;
}

interface Props {
  placeholder: string;
  /** What the user has typed into other fields, which is applied too. */
  pending: Record<string, string | undefined>;
}

/** Edits the route's "period". */
export function PeriodField({ placeholder, pending }: Props) {
  const [query, setQuery] = useQuery();
  return (
    <FormField label="Time" stretch>
      <DateRangePicker
        value={parsePeriod(query.get('period'))}
        onChange={({ detail }) => setQuery({ ...pending, period: formatPeriod(detail.value) })}
        relativeOptions={presets}
        customRelativeRangeUnits={['minute', 'hour', 'day', 'week']}
        isValidRange={validate}
        placeholder={placeholder}
        hideTimeOffset
        expandToViewport
      />
    </FormField>
  );
}

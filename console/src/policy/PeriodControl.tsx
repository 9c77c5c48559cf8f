import SegmentedControl from '@cloudscape-design/components/segmented-control';

/** Includes the last run of a monthly job. */
export const recentDays = 35;

const options = [1, 7, recentDays, 90].map((days) => ({
  id: String(days),
  text: days === 1 ? '24 hours' : `${days} days`,
}));

/** Chooses how many days of the audit log to look at. */
export function PeriodControl({ days, onChange }: { days: number; onChange: (days: number) => void }) {
  return (
    <SegmentedControl
      label="Period"
      options={options}
      selectedId={String(days)}
      onChange={({ detail }) => onChange(Number(detail.selectedId))}
    />
  );
}

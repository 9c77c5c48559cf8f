import SegmentedControl from '@cloudscape-design/components/segmented-control';

const options = [1, 7, 30, 90].map((days) => ({ id: String(days), text: days === 1 ? '24 hours' : `${days} days` }));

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

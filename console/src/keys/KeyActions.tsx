import Button from '@cloudscape-design/components/button';
import ButtonDropdown from '@cloudscape-design/components/button-dropdown';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { RotateDialog } from './rotationDialogs';
import { CancelDeletionDialog, DeleteDialog, DescriptionDialog, DisableDialog, EnableDialog } from './stateDialogs';
import { useDialog } from './useDialog';
import type { KeyProps } from './useKey';

/** The key's state permits at most one of these. */
const switches = [
  { id: 'kms:DisableKey', text: 'Disable', dialog: DisableDialog },
  { id: 'kms:EnableKey', text: 'Enable', dialog: EnableDialog },
  { id: 'kms:CancelKeyDeletion', text: 'Cancel deletion', dialog: CancelDeletionDialog },
] as const;

const others = [
  { id: 'kms:UpdateKeyDescription', text: 'Edit description', dialog: DescriptionDialog },
  { id: 'kms:RotateKeyOnDemand', text: 'Rotate now', dialog: RotateDialog },
  { id: 'kms:ScheduleKeyDeletion', text: 'Schedule deletion', dialog: DeleteDialog },
] as const;

export function KeyActions({ reloading, ...props }: KeyProps & { reloading: boolean }) {
  const { offers } = props.subject;
  const [dialog, open] = useDialog(props);
  const main = switches.find(({ id }) => offers(id));
  const items = others.filter(({ id }) => offers(id)).map(({ id, text }) => ({ id, text }));
  const choose = (chosen: string) => {
    const item = others.find(({ id }) => id === chosen);
    if (item) open(item.dialog);
  };
  return (
    <>
      <SpaceBetween direction="horizontal" size="xs">
        {main && (
          <Button loading={reloading} onClick={() => open(main.dialog)}>
            {main.text}
          </Button>
        )}
        {items.length > 0 && (
          <ButtonDropdown items={items} onItemClick={({ detail }) => choose(detail.id)}>
            Actions
          </ButtonDropdown>
        )}
      </SpaceBetween>
      {dialog}
    </>
  );
}

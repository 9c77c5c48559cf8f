import ColumnLayout from '@cloudscape-design/components/column-layout';
import type { KeyProps } from '../useKey';
import { Aliases } from './Aliases';
import { Tags } from './Tags';

export function NamesTab(props: KeyProps) {
  return (
    <ColumnLayout columns={2} minColumnWidth={300}>
      <Aliases {...props} />
      <Tags {...props} />
    </ColumnLayout>
  );
}

import Button from '@cloudscape-design/components/button';
import type { Call } from '../keys/api';
import { useModal } from '../ui/useModal';
import { CompareDialog } from './CompareDialog';

interface Props {
  version: string;
  /** Reads this version and the current one. It is absent if the user may not. */
  reads?: [Call, Call];
  onMakeCurrent?: () => void;
}

/** The links beside a version that is not current. */
export function VersionActions({ version, reads, onMakeCurrent }: Props) {
  const [dialog, open] = useModal();
  const compare =
    reads && (() => open((onClose) => <CompareDialog calls={reads} version={version} onClose={onClose} />));
  return (
    <span className="inline-row">
      {compare && (
        <Button variant="inline-link" wrapText={false} ariaLabel={`Compare version ${version}`} onClick={compare}>
          Compare
        </Button>
      )}
      {onMakeCurrent && (
        <Button
          variant="inline-link"
          wrapText={false}
          ariaLabel={`Make current: version ${version}`}
          onClick={onMakeCurrent}
        >
          Make current
        </Button>
      )}
      {dialog}
    </span>
  );
}

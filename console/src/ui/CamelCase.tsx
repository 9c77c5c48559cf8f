import { Fragment } from 'react';

/** Shows a name such as GenerateDataKey, and lets a line break between its words. */
export function CamelCase({ text }: { text: string }) {
  const words = text.split(/(?<=[a-z])(?=[A-Z])/).map((word, index) => (
    <Fragment key={index}>
      {index > 0 && <wbr />}
      {word}
    </Fragment>
  ));
  return <>{words}</>;
}

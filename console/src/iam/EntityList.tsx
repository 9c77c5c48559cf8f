import Button from '@cloudscape-design/components/button';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { ReactNode } from 'react';
import { href } from '../shell/router';
import { CliCommand } from '../ui/CliCommand';
import { Empty } from '../ui/Empty';
import { formatCount } from '../ui/format';
import { Loaded } from '../ui/Loaded';
import { Page } from '../ui/Page';
import { RefreshButton } from '../ui/RefreshButton';
import type { Load } from '../ui/useLoad';
import type { Entity } from './api';
import type { Column } from './columns';
import { EntityTable } from './EntityTable';

interface Props {
  title: string;
  description: string;
  entities: Load<Entity[]>;
  columns: Column[];
  /** What to do if the list is empty. */
  advice: string;
  create?: false | { text: string; path: string };
  command: string;
  /** Further sections. */
  children?: ReactNode;
}

/** The page that lists people, teams, applications or roles. */
export function EntityList({ title, description, entities, columns, advice, create, command, children }: Props) {
  const noun = title.toLowerCase();
  return (
    <Page
      title={title}
      counter={entities.data && `(${formatCount(entities.data.length)})`}
      description={description}
      actions={
        <SpaceBetween direction="horizontal" size="xs">
          <RefreshButton onClick={entities.reload} />
          {create && (
            <Button variant="primary" href={href(create.path)}>
              {create.text}
            </Button>
          )}
        </SpaceBetween>
      }
    >
      <Loaded state={entities} what={`the ${noun}`}>
        {(items) => (
          <EntityTable
            noun={noun}
            items={items}
            columns={columns}
            empty={<Empty title={`This account has no ${noun}`}>{advice}</Empty>}
          />
        )}
      </Loaded>
      {children}
      <CliCommand command={command} />
    </Page>
  );
}

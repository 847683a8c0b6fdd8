/** The Tables page: the Iceberg tables of all topics, with their state, lag and invalid rows. */
import type { VNode } from 'preact'
import type { TableRow } from '../endpoints.ts'
import {
  Badge,
  FilterInput,
  Loaded,
  matchesFilter,
  PageHeader,
  type Tone,
} from '../../../console/components/basics.tsx'
import { type Column, Table } from '../../../console/components/table.tsx'
import { ago, count, counted, escapeControls, size } from '../../../console/format.ts'
import { link } from '../../../console/route.ts'
import { useQuery } from '../../../console/use-query.ts'

/** Each request reads the warehouse. */
export const tablePollMs = 5000

export function Tables(): VNode {
  const result = useQuery('GET /tables', {}, tablePollMs)
  return (
    <>
      <PageHeader
        title="Tables"
        details={result.value && [counted(result.value.length, 'Iceberg table')]}
      >
        <FilterInput label="Filter tables" />
      </PageHeader>
      <Loaded result={result}>
        {(tables) => (
          <Table
            label="Tables"
            rows={tables.filter(({ name }) => matchesFilter(name))}
            columns={columns}
            empty={
              tables.length > 0 ? (
                'No table matches the filter.'
              ) : (
                <>
                  No tables. To query a topic with SQL:{' '}
                  <code>sluice config set topic orders sluice.iceberg.mode=string</code>
                </>
              )
            }
          />
        )}
      </Loaded>
    </>
  )
}

const tones: Readonly<Record<string, Tone>> = {
  running: 'good',
  paused: 'warn',
  failing: 'bad',
  offline: 'bad',
}

export function toneOf(state: string): Tone {
  return tones[state] ?? 'plain'
}

export function StateBadge({ state }: { readonly state: string }): VNode {
  return <Badge tone={toneOf(state)}>{state.replace('-', ' ')}</Badge>
}

const columns: readonly Column<TableRow>[] = [
  {
    head: 'Table',
    by: ({ name }) => name,
    cell: ({ name }) => (
      <a class="name" href={link(['tables', name])}>
        {escapeControls(name)}
      </a>
    ),
  },
  { head: 'State', by: ({ state }) => state, cell: ({ state }) => <StateBadge state={state} /> },
  { head: 'Mode', is: 'extra', cell: ({ contents }) => contents?.mode ?? '–' },
  {
    head: 'Rows',
    is: 'number extra',
    by: ({ contents }) => contents?.rowCount ?? -1,
    cell: ({ contents }) => count(contents?.rowCount),
  },
  {
    head: 'Invalid',
    is: 'number',
    by: ({ contents }) => contents?.invalidRowCount ?? -1,
    cell: ({ contents }) => count(contents?.invalidRowCount),
  },
  { head: 'Lag', is: 'number', by: ({ lag }) => lag ?? -1, cell: ({ lag }) => count(lag) },
  {
    head: 'Size',
    is: 'number extra',
    by: ({ contents }) => contents?.sizeBytes ?? -1,
    cell: ({ contents }) => size(contents?.sizeBytes),
  },
  { head: 'Last commit', is: 'number extra', cell: ({ contents }) => ago(contents?.committedAtMs) },
]

/** The page of one Iceberg table: its figures, its location, the lines that query it, and its partitions. */
import { useSignal } from '@preact/signals'
import type { VNode } from 'preact'
import type { TableView } from '../endpoints.ts'
import {
  Badge,
  Choice,
  Copy,
  Loaded,
  Message,
  Note,
  PageHeader,
  ResourceLink,
  Section,
  Facts,
  Tiles,
} from '../../../console/components/basics.tsx'
import { ChangeButton } from '../../../console/components/change.tsx'
import { type Column, Table } from '../../../console/components/table.tsx'
import {
  ago,
  count,
  counted,
  duration,
  escapeControls,
  offset,
  size,
} from '../../../console/format.ts'
import { link } from '../../../console/route.ts'
import { useQuery } from '../../../console/use-query.ts'
import { BrokerLink } from '../../../console/pages/brokers.tsx'
import { StateBadge, tablePollMs, toneOf } from './tables.tsx'

const engines = { duckdb: 'DuckDB', spark: 'Spark', pyiceberg: 'pyiceberg' }

export function IcebergTable({ name }: { readonly name: string }): VNode {
  // Only the browser knows the address and path prefix of a proxy.
  const catalog = new URL('iceberg', location.href).href
  const result = useQuery('GET /tables/{table}', { name, input: { catalog } }, tablePollMs)
  const table = result.value
  return (
    <>
      <PageHeader above="Tables" title={name} details={table && detailsOf(table)}>
        {table !== undefined && <Buttons {...table} />}
      </PageHeader>
      <Loaded result={result}>
        {(known) => (
          <>
            {known.notes.map((text, index) => (
              <Note tone={index === 0 && known.state !== 'running' ? toneOf(known.state) : 'plain'}>
                <Message text={text} />
              </Note>
            ))}
            <Figures {...known} />
            {known.snippets !== null && <Snippets {...known.snippets} />}
            {known.contents !== null && (
              <Section title="Location">
                <Facts
                  rows={[
                    ['Catalog', escapeControls(catalog)],
                    ['Table', escapeControls(known.contents.location)],
                    ['Metadata', escapeControls(known.contents.metadataLocation)],
                  ]}
                />
              </Section>
            )}
            <Section title="Partitions">
              <Table
                label="Partitions"
                rows={known.partitions}
                columns={columns}
                empty="No partition has been read yet."
              />
            </Section>
          </>
        )}
      </Loaded>
    </>
  )
}

function detailsOf({ topic, state, writer, contents }: TableView): readonly (VNode | string)[] {
  return [
    <StateBadge state={state} />,
    state !== 'topic-deleted' && (
      <>
        topic <ResourceLink to="topics" name={topic} />
      </>
    ),
    contents !== null && `mode ${contents.mode}`,
    contents !== null && `partitioning ${contents.partitioning}`,
    writer !== null && (
      <>
        written by <BrokerLink id={writer} />
      </>
    ),
  ].filter((detail) => detail !== false)
}

function Buttons({ name, state }: TableView): VNode {
  const request = (): { readonly name: string } => ({ name })
  if (state === 'disabled' || state === 'topic-deleted')
    return (
      <ChangeButton
        isDangerous
        title="Delete table"
        endpoint="DELETE /tables/{table}"
        confirmText={name}
        request={request}
        next={() => link(['tables'])}
      />
    )
  return (
    <>
      {state === 'paused' ? (
        <ChangeButton
          isMain
          title="Resume"
          endpoint="POST /tables/{table}/resume"
          request={request}
        />
      ) : (
        <ChangeButton title="Flush" endpoint="POST /tables/{table}/flush" request={request} />
      )}
      <ChangeButton
        isDangerous
        title="Rebuild"
        endpoint="POST /tables/{table}/rebuild"
        confirmText={name}
        request={request}
      />
    </>
  )
}

function Figures({ contents, lag, lagMs }: TableView): VNode {
  const behind = lagMs === null ? undefined : `${duration(lagMs)} behind`
  return (
    <Tiles
      tiles={[
        {
          label: 'Rows',
          value: count(contents?.rowCount),
          detail:
            typeof contents?.committedAtMs === 'number'
              ? `committed ${ago(contents.committedAtMs)}`
              : undefined,
        },
        { label: 'Lag', value: count(lag), detail: lag === 0 ? 'up to date' : behind },
        { label: 'Invalid rows', value: count(contents?.invalidRowCount) },
        {
          label: 'Size',
          value: size(contents?.sizeBytes),
          detail:
            contents === null
              ? undefined
              : `${counted(contents.fileCount, 'file')}, ${counted(contents.snapshotCount, 'snapshot')}`,
        },
      ]}
    />
  )
}

function Snippets(snippets: NonNullable<TableView['snippets']>): VNode {
  const engine = useSignal<keyof typeof engines>('duckdb')
  const aside = (
    <span class="actions">
      <Choice
        label="Query engine"
        options={engines}
        value={engine.value}
        choose={(value) => (engine.value = value)}
      />
      <Copy text={snippets[engine.value]} />
    </span>
  )
  return (
    <Section title="Query" aside={aside}>
      <pre class="sheet" tabIndex={0}>
        {escapeControls(snippets[engine.value])}
      </pre>
    </Section>
  )
}

const columns: readonly Column<TableView['partitions'][number]>[] = [
  {
    head: 'Partition',
    by: ({ partition }) => String(partition),
    cell: ({ partition }) => partition,
  },
  {
    head: 'State',
    cell: ({ pause }) => (pause === null ? '' : <Badge tone="warn">paused: {pause}</Badge>),
  },
  { head: 'Next offset', is: 'number', cell: ({ nextOffset }) => offset(nextOffset) },
  { head: 'End offset', is: 'number extra', cell: ({ endOffset }) => offset(endOffset) },
]

/** The Records tab of a topic: browsing, searching and live tailing. All query parameters are kept in the URL. */
import type { VNode } from 'preact'
import type { RecordView, TopicView } from '../../protocol/http/core/views.ts'
import { Meter, Note, Message, Toggle, useDraft } from '../components/basics.tsx'
import { updateQuery, route, type Route } from '../route.ts'
import { clock, count, counted, escapeControls, plainOffset, zone } from '../format.ts'
import { withLabels } from '../fields.ts'
import { RecordTable } from './record-table.tsx'
import { csvOf, lineOf, rawLineOf } from './record-text.ts'
import { type SearchInput, liveCountMax, type Records, useRecords } from './use-records.ts'

const starts = {
  newest: 'Newest first',
  oldest: 'Oldest first',
  offset: 'From offset',
  time: 'From time',
}

export function RecordsTab({ topic }: { readonly topic: TopicView }): VNode {
  const { query } = route.value
  const isLive = query['live'] === 'on'
  const input = searchInputOf(query)
  const records = useRecords(topic, input, isLive)
  const { reading } = records
  const [problem] = reading.problems
  const isOpen = topic.partitions.some(
    ({ lastStableOffset, highWatermark }) => (lastStableOffset ?? 0) < (highWatermark ?? 0),
  )
  const isLinked = (record: RecordView): boolean =>
    input.partition === record.partition && input.from === String(record.offset)
  return (
    <>
      <Toolbar partitionCount={topic.partitions.length} reload={records.reload} />
      {reading.error !== undefined && (
        <Note tone="bad">
          <Message text={withLabels(reading.error, { from: { label: 'Offset' } })} />
        </Note>
      )}
      {problem !== undefined && (
        <Note tone="warn">
          Partition {[...new Set(reading.problems.map(({ partition }) => partition))].join(', ')}:{' '}
          <Message text={problem.message} />
        </Note>
      )}
      {reading.records.length === 0 &&
        (isLive || !reading.isRunning) &&
        reading.hints?.map(({ message }) => <Note tone="warn">{escapeControls(message)}</Note>)}
      <Progress records={records} isLive={isLive} topic={topic.name} />
      {reading.records.length > 0 && (
        <div class="table record-list">
          <RecordTable
            records={reading.records}
            hasColumns={query['columns'] === 'on'}
            isLinked={isLinked}
          />
          {!isLive && !reading.isRunning && reading.cursor !== null && (
            <p class="more">
              <button type="button" onClick={records.more}>
                Show more
              </button>
            </p>
          )}
        </div>
      )}
      {reading.records.length === 0 && reading.error === undefined && (
        <p class="empty">{emptyText(records, { isLive, topic, input })}</p>
      )}
      {isOpen && input.isolation === undefined && (
        <p class="dim">Select “Uncommitted” to see records after an open transaction.</p>
      )}
    </>
  )
}

function searchInputOf({
  start = 'newest',
  at = '',
  partition = '',
  where = '',
  uncommitted,
}: Route['query']): SearchInput {
  const atMs = new Date(at).getTime()
  const from =
    start === 'offset' ? plainOffset(at) : start === 'time' && !Number.isNaN(atMs) ? `@${atMs}` : ''
  return {
    logicalTypes: true,
    order: start === 'newest' ? 'newest' : 'oldest',
    ...(from !== '' && { from }),
    ...(partition !== '' && { partition: Number(partition) }),
    ...(where.trim() !== '' && { where }),
    ...(uncommitted === 'on' && { isolation: 'uncommitted' }),
  }
}

function emptyText(
  { reading }: Records,
  of: { readonly isLive: boolean; readonly topic: TopicView; readonly input: SearchInput },
): string {
  if (of.isLive)
    return reading.isRunning ? 'Waiting for new records…' : 'Paused. New records are not shown.'
  if (reading.isRunning) return 'Reading…'
  if (reading.cursor !== null) return 'No matches yet.'
  if (reading.problems.length > 0) return 'No records in the partitions that could be read.'
  if (of.topic.recordCount === 0)
    return `No records yet. Write one with “Produce”, or: echo hello | sluice produce ${of.topic.name}`
  return of.input.where === undefined
    ? 'No records at or after this position.'
    : 'No records match the search.'
}

/** A change of any field applies all of them, so that the list always matches what the fields show. */
function Toolbar(props: { readonly partitionCount: number; readonly reload: () => void }): VNode {
  const { start = 'newest', partition = '', live, ...applied } = route.value.query
  const [where, at] = [useDraft(applied['where'] ?? ''), useDraft(applied['at'] ?? '')]
  const apply = (changes: Route['query'] = {}): void => {
    updateQuery({ where: where.value, at: at.value, ...changes })
  }
  const applyTyped = (): void => {
    apply()
  }
  const submit = (event: Event): void => {
    event.preventDefault()
    apply()
    props.reload()
  }
  return (
    <form class="toolbar" role="search" onSubmit={submit}>
      <input
        {...where}
        onChange={applyTyped}
        type="search"
        class="finder"
        aria-label="Search records"
        spellcheck={false}
        autocapitalize="off"
        placeholder="Search: tea  key=ann  value.total>100  header.trace:x1  -is:json"
      />
      <button type="submit">Search</button>
      <select
        aria-label="Start position"
        value={start}
        disabled={live === 'on'}
        onChange={({ currentTarget }) => {
          apply({ start: currentTarget.value, at: '' })
        }}
      >
        {Object.entries(starts).map(([value, label]) => (
          <option value={value}>{label}</option>
        ))}
      </select>
      <StartInput start={start} field={{ ...at, onChange: applyTyped, disabled: live === 'on' }} />
      <select
        aria-label="Partition"
        value={partition}
        onChange={({ currentTarget }) => {
          apply({ partition: currentTarget.value })
        }}
      >
        <option value="">All partitions</option>
        {Array.from({ length: props.partitionCount }, (_, index) => (
          <option value={index}>Partition {index}</option>
        ))}
      </select>
      <Toggle name="columns" label="Columns" />
      <Toggle name="uncommitted" label="Uncommitted" />
      <Toggle name="live" label="Live" />
    </form>
  )
}

function StartInput(props: {
  readonly start: string
  readonly field: ReturnType<typeof useDraft> & {
    readonly onChange: () => void
    readonly disabled: boolean
  }
}): VNode | null {
  const { start, field } = props
  if (start === 'offset')
    return (
      <input {...field} class="short" aria-label="Offset" inputMode="numeric" placeholder="0" />
    )
  if (start !== 'time') return null
  const atMs = Date.parse(field.value)
  return (
    <>
      <input {...field} type="datetime-local" step={1} aria-label="Time" />
      <span class="dim small">{zone(Number.isNaN(atMs) ? Date.now() : atMs)}</span>
    </>
  )
}

function Progress({
  records: { reading, more, stop, reload },
  isLive,
  topic,
}: {
  readonly records: Records
  readonly isLive: boolean
  readonly topic: string
}): VNode {
  const { records, passedCount, leftCount, leftOutCount, isRunning, cursor, atMs } = reading
  const total = passedCount + leftCount
  const isSearch = (route.value.query['where'] ?? '').trim() !== ''
  return (
    <div class="progress">
      <span role="status" aria-live={isLive ? 'off' : 'polite'}>
        {isLive && records.length === liveCountMax ? 'The newest ' : ''}
        {counted(records.length, 'record')}
        {isLive && leftOutCount > 0 && (
          <>
            , sampled: <b>{count(leftOutCount)} skipped</b>
          </>
        )}
        {!isLive && isSearch && ` found, ${count(passedCount)} of ${count(total)} searched`}
        {!isLive && !isSearch && leftCount > 0 && `, ${count(leftCount)} more`}
      </span>
      {!isLive && isSearch && <Meter share={passedCount / total} tone="plain" />}
      {isRunning && (isLive || isSearch) && (
        <button type="button" onClick={stop}>
          {isLive ? 'Pause' : 'Stop'}
        </button>
      )}
      {!isRunning && (isLive || (isSearch && cursor !== null)) && (
        <button type="button" onClick={more}>
          Continue
        </button>
      )}
      {!isLive && atMs !== undefined && <span>as of {clock(atMs)}</span>}
      {!isLive && (
        <button type="button" onClick={reload}>
          Refresh
        </button>
      )}
      {records.length > 0 && <Downloads topic={topic} records={records} />}
    </div>
  )
}

function Downloads(props: {
  readonly topic: string
  readonly records: readonly RecordView[]
}): VNode {
  const { topic, records } = props
  const linesOf = (format: typeof lineOf): string =>
    records.map((record) => `${format(record)}\n`).join('')
  const button = (label: string, extension: string, textOf: () => string): VNode => (
    <button
      type="button"
      aria-label={`Download as ${label}`}
      onClick={() => {
        const href = URL.createObjectURL(new Blob([textOf()]))
        Object.assign(document.createElement('a'), {
          href,
          download: `${topic}.${extension}`,
        }).click()
        URL.revokeObjectURL(href)
      }}
    >
      {label}
    </button>
  )
  const hasSchemas = records.some(
    ({ readableKey, readableValue }) => (readableKey ?? readableValue) !== undefined,
  )
  return (
    <span class="actions">
      Download
      {button('JSON', 'jsonl', () => linesOf(lineOf))}
      {button('CSV', 'csv', () => csvOf(records))}
      {hasSchemas && button('Raw bytes', 'raw.jsonl', () => linesOf(rawLineOf))}
    </span>
  )
}

/** The table of records. With columns, each field of the JSON values has its own column. */
import { useSignal } from '@preact/signals'
import type { VNode } from 'preact'
import type { RecordView } from '../../protocol/http/core/views.ts'
import { Badge } from '../components/basics.tsx'
import { escapeControls, time } from '../format.ts'
import { useSchemas } from '../console-feature.ts'
import { FieldPreview, RecordDetail } from './record-detail.tsx'
import { jsonFields, whyNotJson } from './record-text.ts'

const columnCountMax = 30
/** Rows are rendered often during a live tail, so a longer value is not parsed for them. */
const parsedLengthMax = 100_000

const parsedFields = new WeakMap<RecordView, ReadonlyMap<string, string>>()

/** Empty if the value is not a JSON object. */
function fieldsOf(record: RecordView): ReadonlyMap<string, string> {
  const json = record.readableValue?.json ?? record.value
  const fields =
    parsedFields.get(record) ??
    jsonFields(typeof json === 'string' && json.length < parsedLengthMax ? json : '')
  parsedFields.set(record, fields)
  return fields
}

/** The paths in the order of their first appearance. A field that is null in one record and an object in another has only its inner columns. */
function columnsOf(records: readonly RecordView[]): readonly string[] {
  const paths = new Map<string, boolean>()
  for (const record of records)
    for (const [path, text] of fieldsOf(record))
      if (paths.size < 10 * columnCountMax)
        paths.set(path, paths.get(path) === true || text !== 'null')
  const all = [...paths.keys()]
  return all.filter(
    (path) => paths.get(path) === true || !all.some((other) => other.startsWith(`${path}.`)),
  )
}

export function RecordTable(props: {
  readonly records: readonly RecordView[]
  readonly hasColumns: boolean
  readonly isLinked: (record: RecordView) => boolean
}): VNode {
  const { records, hasColumns, isLinked } = props
  const paths = hasColumns ? columnsOf(records) : []
  const columns = paths.slice(0, columnCountMax)
  return (
    <table class={columns.length > 0 ? 'fields' : 'records'} aria-label="Records">
      {paths.length > columns.length && (
        <caption>The first {columnCountMax} fields. Expand a record to see all of them.</caption>
      )}
      {hasColumns && paths.length === 0 && (
        <caption>These values are not JSON objects, so they have no fields.</caption>
      )}
      <thead>
        <tr>
          <th class="at">Time</th>
          <th class="place number">Partition</th>
          <th class="offset number">Offset</th>
          <th class="key">Key</th>
          {columns.length === 0 ? (
            <th>Value</th>
          ) : (
            columns.map((path) => <th class="field-name">{escapeControls(path.slice(0, 100))}</th>)
          )}
        </tr>
      </thead>
      <tbody>
        {records.map((record) => (
          <Row
            key={`${record.partition} ${record.offset}`}
            record={record}
            columns={columns}
            isLinked={isLinked(record)}
          />
        ))}
      </tbody>
    </table>
  )
}

function Row(props: {
  readonly record: RecordView
  readonly columns: readonly string[]
  readonly isLinked: boolean
}): VNode {
  const { record, columns } = props
  const { timestampMs, partition, offset } = record
  const isOpen = useSignal(props.isLinked)
  const fields = columns.length === 0 ? undefined : fieldsOf(record)
  return (
    <>
      <tr
        class={isOpen.value ? 'record open' : 'record'}
        onClick={() => (isOpen.value = !isOpen.value)}
      >
        <td class="at">
          <button
            type="button"
            aria-expanded={isOpen.value}
            aria-label={`Offset ${offset} of partition ${partition}`}
          >
            {time(timestampMs)}
          </button>
        </td>
        <td class="place number">{partition}</td>
        <td class="offset number">{offset}</td>
        <td class="key mono">
          {record.isAborted === true && <Badge tone="bad">aborted</Badge>}
          <FieldPreview field={record.readableKey?.json ?? record.key} />
        </td>
        {fields === undefined || fields.size === 0 ? (
          <td class="mono" colSpan={Math.max(1, columns.length)}>
            <Value record={record} />
          </td>
        ) : (
          columns.map((path) => (
            <td class="mono">
              <Cell json={fields.get(path)} />
            </td>
          ))
        )}
      </tr>
      {isOpen.value && (
        <tr class="opened">
          <td colSpan={4 + Math.max(1, columns.length)}>
            <RecordDetail record={record} />
          </td>
        </tr>
      )}
    </>
  )
}

function Cell({ json }: { readonly json: string | undefined }): VNode | null {
  if (json === undefined) return null
  const field = json === 'null' ? null : json.startsWith('"') ? String(JSON.parse(json)) : json
  return <FieldPreview field={field} lengthMax={80} />
}

function Value({ record }: { readonly record: RecordView }): VNode {
  const { topic, headers, readableValue } = record
  const value = readableValue?.json ?? record.value
  const reason = headers['dead-letter-reason'] ?? headers['__dlq.errors.message']
  const { Badge: SchemaBadge } = useSchemas()
  const isBroken =
    typeof value === 'string' &&
    value.length < parsedLengthMax &&
    /^\s*[[{]/.test(value) &&
    whyNotJson(value) !== undefined
  return (
    <>
      {typeof reason === 'string' && (
        <Badge tone="bad">
          <FieldPreview field={reason} lengthMax={40} />
        </Badge>
      )}
      {readableValue && <SchemaBadge id={readableValue.schemaId} subject={`${topic}-value`} />}
      {isBroken && <Badge tone="warn">invalid JSON</Badge>}
      {value !== null && typeof value !== 'string' && <Badge tone="plain">binary</Badge>}
      <FieldPreview field={value} />
    </>
  )
}

/**
 * The dialogs that write a record: a new one, or an edited copy of a displayed one. A key or value of a topic with a schema
 * is written with that schema, unless the user selects another format.
 */
import type { VNode } from 'preact'
import type { EndpointRequest } from '../../core/web/endpoints.ts'
import type { VersionRow } from '../../core/web/schema-views.ts'
import type { JsonBytes, RecordView } from '../../core/web/views.ts'
import { ChangeButton, type Field, numberField, parsePairs } from '../components/change.tsx'
import { typeNames } from '../schemas/schema-text.ts'
import { useQuery } from '../use-query.ts'
import { headersOf, indentJson, previewOf } from './record-text.ts'

type NewRecord = EndpointRequest<'POST /topics/{topic}/records'>['records'][number]
type Side = 'key' | 'value'
type SideName<S extends Side> = S | `${S}Format` | `${S}Message`
type Values = Readonly<Record<SideName<Side> | 'headers' | 'partition' | 'topic', string>>

/** The initial content of a key or value. `format` is a schema ID, `text`, `base64` or `null`; '' makes the user choose. */
interface Draft {
  readonly format: string
  readonly text: string
  readonly message: string
}

/** A text field with more than this is slow to edit. */
const editedLengthMax = 100_000

export function ProduceButton({ topic }: { readonly topic: string }): VNode | null {
  const { value: schemas, error } = useQuery('GET /topics/{topic}/schemas', { name: topic }, 10_000)
  if (schemas === undefined && error === undefined) return null
  const draftOf = (side: Side): Draft => ({
    format: schemas === undefined ? '' : String(schemas[side].at(-1)?.id ?? 'text'),
    text: '',
    message: '',
  })
  return (
    <ChangeButton
      isMain
      title="Produce"
      endpoint="POST /topics/{topic}/records"
      fields={{
        topic: { label: 'Topic', value: topic, isShown: () => false },
        ...sideFields('key', draftOf('key'), schemas?.key ?? []),
        ...sideFields('value', draftOf('value'), schemas?.value ?? []),
        headers: { label: 'Headers', is: 'lines', hint: 'trace=x1' },
        partition: partitionField,
      }}
      request={(values) => {
        const key = values.key === '' ? {} : sideOf('key', values)
        const headers = parseHeaders(values.headers, new Map())
        return requestOf(values, { value: null, ...key, ...sideOf('value', values), ...headers })
      }}
    />
  )
}

/** A key, value or header that the user does not edit is sent as its original bytes. */
export function ResendButton({ record }: { readonly record: RecordView }): VNode | null {
  const pairs = headersOf(record)
  const source = pairs.findLast(
    ([name]) => name === 'dead-letter-topic' || name === '__dlq.errors.topic',
  )?.[1]
  const { value: schemas } = useQuery('GET /topics/{topic}/schemas', { name: record.topic }, 0)
  // A truncated record would be sent without its end.
  if (record.truncated !== undefined) return null
  const drafts = {
    key: originalDraft(record.key, record.readableKey),
    value: originalDraft(record.value, record.readableValue),
  }
  const headerLines = pairs.map(
    (pair) => [`${pair[0]}=${previewOf(pair[1])}`.replaceAll(/[\r\n]/g, ' '), pair] as const,
  )
  const headerText = headerLines.map(([line]) => line).join('\n')
  const fieldsOf = (side: Side, values: Values): Partial<NewRecord> => {
    const { format, text, message } = drafts[side]
    const isSame =
      values[side] === text &&
      values[`${side}Format`] === format &&
      values[`${side}Message`] === message
    return isSame ? { [side]: record[side] } : sideOf(side, values)
  }
  return (
    <ChangeButton
      label="Edit and resend"
      title="Resend"
      endpoint="POST /topics/{topic}/records"
      fields={{
        topic: {
          label: 'Target topic',
          value: typeof source === 'string' ? source : record.topic,
          isNeeded: true,
        },
        ...sideFields('key', drafts.key, schemas?.key ?? []),
        ...sideFields('value', drafts.value, schemas?.value ?? []),
        headers: { label: 'Headers', is: 'lines', value: headerText },
        partition: partitionField,
      }}
      request={(values) => {
        const { headers, headerOrder } = record
        return requestOf(values, {
          value: null,
          ...fieldsOf('key', values),
          ...fieldsOf('value', values),
          ...(values.headers === headerText
            ? { headers, ...(headerOrder && { headerOrder }) }
            : parseHeaders(values.headers, new Map(headerLines))),
        })
      }}
    />
  )
}

const partitionField: Field = { label: 'Partition', is: 'number', hint: 'chosen by key' }

function originalDraft(field: JsonBytes, readable: RecordView['readableValue']): Draft {
  if (readable !== undefined) {
    const { schemaId, json, message = '' } = readable
    return {
      format: String(schemaId),
      text: json.length > editedLengthMax ? json : indentJson(json),
      message,
    }
  }
  if (field === null) return { format: 'null', text: '', message: '' }
  // A text field turns carriage returns into line feeds only when it is edited.
  return typeof field === 'string'
    ? { format: 'text', text: field, message: '' }
    : { format: 'base64', text: field.base64, message: '' }
}

function sideFields<S extends Side>(
  side: S,
  draft: Draft,
  versions: readonly VersionRow[],
): Record<SideName<S>, Field> {
  const title = side === 'key' ? 'Key' : 'Value'
  const names = new Map(
    versions
      .toReversed()
      .map(({ id, type, subject, version }) => [
        String(id),
        `${typeNames[type]}: ${subject}, version ${version}`,
      ]),
  )
  if (!names.has(draft.format) && /^\d*$/.test(draft.format))
    names.set(
      draft.format,
      draft.format === ''
        ? 'The schemas are unavailable: select a format'
        : `Schema ${draft.format}`,
    )
  const suffix = names.size > 0 ? ', without a schema' : ''
  names
    .set('text', `Text${suffix}`)
    .set('base64', `Base64${suffix}`)
    .set('null', side === 'key' ? 'No key' : 'Null (a tombstone)')
  const hasSchema = suffix !== ''
  const isProtobuf = (format = ''): boolean =>
    versions.some(({ id, type }) => String(id) === format && type === 'PROTOBUF') ||
    (draft.message !== '' && format === draft.format)
  const fields: Readonly<Record<string, Field>> = {
    [`${side}Format`]: {
      label: `${title} format`,
      options: [...names.keys()],
      names: Object.fromEntries(names),
      value: draft.format,
      isNeeded: true,
    },
    [`${side}Message`]: {
      label: `${title} message type`,
      value: draft.message,
      hint: 'the first in the schema',
      isShown: (values) => isProtobuf(values[`${side}Format`]),
    },
    [side]: {
      label: title,
      value: draft.text,
      hint: side === 'key' ? 'none' : hasSchema ? 'The value as JSON' : '{"item": "tea"}',
      ...((side === 'value' || draft.text.includes('\n')) && { is: 'lines' }),
      isShown: (values) => values[`${side}Format`] !== 'null',
      isNeeded: (values) => side === 'value' && /^\d/.test(values['valueFormat'] ?? ''),
    },
  }
  return fields as Record<SideName<S>, Field>
}

function sideOf(side: Side, values: Values): Partial<NewRecord> {
  const [text, format, message] = [
    values[side],
    values[`${side}Format`],
    values[`${side}Message`].trim(),
  ]
  if (format === 'null') return { [side]: null }
  if (format === 'text') return { [side]: text }
  if (format === 'base64') return { [side]: { base64: text.replaceAll(/\s/g, '') } }
  return {
    [side]: text,
    [`${side}SchemaId`]: Number(format),
    ...(message !== '' && { [`${side}Message`]: message }),
  }
}

/** `originals` maps the lines that stand for a binary, null or multi-line header to that header. */
function parseHeaders(
  text: string,
  originals: ReadonlyMap<string, readonly [string, JsonBytes]>,
): Pick<NewRecord, 'headers' | 'headerOrder'> {
  const pairs = text.split('\n').flatMap((line): readonly (readonly [string, JsonBytes])[] => {
    const original = originals.get(line)
    return original === undefined ? parsePairs(line) : [original]
  })
  const byName = new Map<string, JsonBytes[]>()
  for (const [name, value] of pairs) byName.set(name, [...(byName.get(name) ?? []), value])
  const headers = Object.fromEntries(byName)
  const order = pairs.map(([name]) => name)
  const isInOrder = Object.keys(headers).join('\n') === order.join('\n')
  return pairs.length === 0 ? {} : { headers, ...(!isInOrder && { headerOrder: order }) }
}

function requestOf(
  { topic, partition }: Values,
  record: NewRecord,
): { readonly name: string; readonly input: EndpointRequest<'POST /topics/{topic}/records'> } {
  const records = [{ ...record, ...numberField('partition', partition) }]
  return { name: topic, input: { records, logicalTypes: true } }
}

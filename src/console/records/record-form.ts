/**
 * The form fields for the key, value and headers of a record, which the dialogs for records and schedules share. What the
 * user does not edit is sent as its original bytes.
 */
import type { EndpointRequest } from '../../protocol/http/core/endpoints.ts'
import type { JsonBytes, RecordView } from '../../protocol/http/core/views.ts'
import { type Field, parsePairs } from '../fields.ts'
import type { SchemaChoice, SchemaChoices } from '../console-feature.ts'
import { headersOf, indentJson, previewOf } from './record-text.ts'

export type Side = 'key' | 'value'
type SideName<S extends Side> = S | `${S}Format` | `${S}Message`
type FieldName = SideName<Side> | 'headers'
type Values = Readonly<Record<FieldName, string>>
type NewRecord = Pick<
  EndpointRequest<'POST /topics/{topic}/records'>['records'][number],
  Side | `${Side}SchemaId` | `${Side}Message` | 'headers' | 'headerOrder'
>
type Original = Pick<RecordView, Side | 'readableKey' | 'readableValue' | 'headers' | 'headerOrder'>
type Header = readonly [name: string, value: JsonBytes]

/** The initial content of a key or value. `format` is a schema ID, `text`, `base64` or `null`; '' makes the user choose. */
export interface Draft {
  readonly format: string
  readonly text: string
  readonly message: string
}

/** A text field with more than this is slow to edit. */
const editedLengthMax = 100_000

/** The fields that hold a record. `read` returns the whole edited record, and `readEdits` only its edited parts. */
interface RecordForm {
  readonly fields: Record<FieldName, Field>
  readonly read: (values: Values) => NewRecord
  readonly readEdits: (values: Values) => Partial<NewRecord>
}

export function recordForm(record: Original, schemas: SchemaChoices | undefined): RecordForm {
  const drafts = {
    key: originalDraft(record.key, record.readableKey),
    value: originalDraft(record.value, record.readableValue),
  }
  const headers = headersOf(record)
  const headerText = headers.map(headerLine).join('\n')
  const editOf = (side: Side, values: Values): Partial<NewRecord> => {
    const { format, text, message } = drafts[side]
    const isSame =
      values[side] === text &&
      values[`${side}Format`] === format &&
      values[`${side}Message`] === message
    return isSame ? {} : sideOf(side, values)
  }
  return {
    fields: {
      ...sideFields('key', drafts.key, schemas?.key ?? []),
      ...sideFields('value', drafts.value, schemas?.value ?? []),
      headers: { label: 'Headers', is: 'lines', value: headerText },
    },
    read: (values) => ({
      key: record.key,
      value: record.value,
      ...editOf('key', values),
      ...editOf('value', values),
      ...parseHeaders(values.headers, headers),
    }),
    readEdits: (values) => ({
      ...editOf('key', values),
      ...editOf('value', values),
      ...(values.headers !== headerText && {
        headers: {},
        ...parseHeaders(values.headers, headers),
      }),
    }),
  }
}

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

export function sideFields<S extends Side>(
  side: S,
  draft: Draft,
  choices: readonly SchemaChoice[],
): Record<SideName<S>, Field> {
  const title = side === 'key' ? 'Key' : 'Value'
  const names = new Map(choices.toReversed().map(({ id, label }) => [String(id), label]))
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
    choices.some(({ id, hasMessages }) => String(id) === format && hasMessages) ||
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

export function sideOf(side: Side, values: Values): Partial<NewRecord> {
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

function headerLine([name, value]: Header): string {
  return `${name}=${previewOf(value)}`.replaceAll(/[\r\n]/g, ' ')
}

/** An unchanged line stands for its header among `originals`, which may be binary, null or have several lines. */
export function parseHeaders(
  text: string,
  originals: readonly Header[],
): Pick<NewRecord, 'headers' | 'headerOrder'> {
  // Different headers can have the same line, so each is used once.
  const unused = originals.map((header) => ({ line: headerLine(header), header }))
  const pairs = text.split('\n').flatMap((line): readonly Header[] => {
    const at = unused.findIndex((each) => each.line === line)
    return at === -1 ? parsePairs(line) : unused.splice(at, 1).map(({ header }) => header)
  })
  const byName = new Map<string, JsonBytes[]>()
  for (const [name, value] of pairs) byName.set(name, [...(byName.get(name) ?? []), value])
  const headers = Object.fromEntries(byName)
  const order = pairs.map(([name]) => name)
  const isInOrder = Object.keys(headers).join('\n') === order.join('\n')
  return pairs.length === 0 ? {} : { headers, ...(!isInOrder && { headerOrder: order }) }
}

/**
 * The dialogs that write a record: a new one, or an edited copy of a displayed one. A key or value of a topic with a schema
 * is written with that schema, unless the user selects another format.
 */
import type { VNode } from 'preact'
import type { EndpointRequest } from '../../protocol/http/core/endpoints.ts'
import type { RecordView } from '../../protocol/http/core/views.ts'
import { ChangeButton } from '../components/change.tsx'
import { type Field, numberField } from '../fields.ts'
import { useSchemas } from '../console-feature.ts'
import {
  type Draft,
  parseHeaders,
  recordForm,
  type Side,
  sideFields,
  sideOf,
} from './record-form.ts'
import { headersOf } from './record-text.ts'

type NewRecord = EndpointRequest<'POST /topics/{topic}/records'>['records'][number]
type Values = Readonly<Record<'partition' | 'topic', string>>

export function ProduceButton({ topic }: { readonly topic: string }): VNode | null {
  const { value: schemas, error } = useSchemas().useChoices(topic, 10_000)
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
        const headers = parseHeaders(values.headers, [])
        return requestOf(values, { value: null, ...key, ...sideOf('value', values), ...headers })
      }}
    />
  )
}

export function ResendButton({ record }: { readonly record: RecordView }): VNode | null {
  const pairs = headersOf(record)
  const source = pairs.findLast(
    ([name]) => name === 'dead-letter-topic' || name === '__dlq.errors.topic',
  )?.[1]
  const { value: schemas } = useSchemas().useChoices(record.topic, 0)
  // A truncated record would be sent without its end.
  if (record.truncated !== undefined) return null
  const form = recordForm(record, schemas)
  return (
    <ChangeButton
      label="Edit and resend"
      title="Resend"
      endpoint="POST /topics/{topic}/records"
      fields={{
        topic: {
          label: 'Target topic',
          is: 'name',
          value: typeof source === 'string' ? source : record.topic,
          isNeeded: true,
        },
        ...form.fields,
        partition: partitionField,
      }}
      request={(values) => requestOf(values, form.read(values))}
    />
  )
}

const partitionField: Field = { label: 'Partition', is: 'number', hint: 'chosen by key' }

function requestOf(
  { topic, partition }: Values,
  record: NewRecord,
): { readonly name: string; readonly input: EndpointRequest<'POST /topics/{topic}/records'> } {
  const records = [{ ...record, ...numberField('partition', partition) }]
  return { name: topic, input: { records, logicalTypes: true } }
}

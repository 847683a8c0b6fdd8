/** The expanded view of a record: its key, value and headers as JSON, text or hex, with copy and resend actions. */
import { useSignal } from '@preact/signals'
import type { ComponentChildren, VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import type { JsonBytes, RecordView } from '../../protocol/http/core/views.ts'
import { Choice, Copy, Note } from '../components/basics.tsx'
import { Code } from '../components/code.tsx'
import { recordLink } from '../route.ts'
import { size, escapeControls } from '../format.ts'
import { useSchemas } from '../console-feature.ts'
import { ResendButton } from './produce.tsx'
import {
  bytesOf,
  headersOf,
  hexDump,
  hexOf,
  indentJson,
  lineOf,
  textOf,
  whyNotJson,
} from './record-text.ts'

/** Rendering more of one field would slow the page down. Copy and download include the whole field. */
const shownLengthMax = 100_000
const headerCountMax = 200

export function RecordDetail({ record }: { readonly record: RecordView }): VNode {
  return (
    <RecordContent record={record}>
      {record.isAborted === true && (
        <Note tone="warn">Its transaction was aborted, so read_committed consumers skip it.</Note>
      )}
      <div class="actions">
        <Copy label="Copy record" text={lineOf(record)} />
        <Copy label="Copy link" text={new URL(recordLink(record), location.href).href} />
        <ResendButton record={record} />
      </div>
    </RecordContent>
  )
}

type Content = Pick<
  RecordView,
  | 'topic'
  | 'key'
  | 'value'
  | 'readableKey'
  | 'readableValue'
  | 'headers'
  | 'headerOrder'
  | 'truncated'
>

/** The key, value and headers of a record, which need not be in a topic yet. */
export function RecordContent({
  record,
  children,
}: {
  readonly record: Content
  readonly children?: ComponentChildren
}): VNode {
  const { topic, key, value } = record
  const all = headersOf(record)
  return (
    <div class="detail">
      {record.truncated && (
        <Note tone="plain">
          This record is truncated: it has a key of {record.truncated.keyBytes} bytes, a value of{' '}
          {record.truncated.valueBytes} bytes and {record.truncated.headerCount} headers. Use sluice
          consume to read the whole record.
        </Note>
      )}
      {key !== null && (
        <Bytes title="Key" field={key} readable={record.readableKey} subject={`${topic}-key`} />
      )}
      {value === null ? (
        <Note tone="plain">Tombstone (null value). In a compacted topic, it deletes its key.</Note>
      ) : (
        <Bytes
          title="Value"
          field={value}
          readable={record.readableValue}
          subject={`${topic}-value`}
        />
      )}
      {all.length > 0 && (
        <div>
          <h3>
            Headers{' '}
            <span class="dim">
              {all.length > headerCountMax
                ? `the first ${headerCountMax} of ${all.length}`
                : all.length}
            </span>
          </h3>
          <dl>
            {all.slice(0, headerCountMax).map(([name, field]) => (
              <>
                <dt>{escapeControls(name)}</dt>
                <dd>
                  <FieldPreview field={field} lengthMax={2000} />
                </dd>
              </>
            ))}
          </dl>
        </div>
      )}
      {children}
    </div>
  )
}

/** A one-line preview of a field. */
export function FieldPreview({
  field,
  lengthMax = 240,
}: {
  readonly field: JsonBytes
  readonly lengthMax?: number
}): VNode {
  if (field === null || field === '') return <i class="dim">{field === null ? 'null' : 'empty'}</i>
  if (typeof field === 'string')
    return (
      <>
        {escapeControls(field.slice(0, lengthMax))}
        {field.length > lengthMax && '…'}
      </>
    )
  const start = bytesOf({ base64: field.base64.slice(0, 32) })
  return (
    <span class="dim">
      {hexOf(start)}
      {field.base64.length > 32 && ' …'}
    </span>
  )
}

function Bytes(props: {
  readonly title: string
  readonly field: NonNullable<JsonBytes>
  readonly readable: RecordView['readableValue']
  readonly subject: string
}): VNode {
  const { title, field, readable, subject } = props
  const { Badge: SchemaBadge } = useSchemas()
  const isText = readable !== undefined || typeof field === 'string'
  const { bytes, text, jsonError, indented } = useMemo(() => {
    const shown = readable?.json ?? textOf(field)
    const error = isText ? whyNotJson(shown) : 'binary'
    return {
      bytes: bytesOf(field),
      text: shown,
      jsonError: error,
      indented: error === undefined ? indentJson(shown) : '',
    }
  }, [field, readable])
  const isFormatted = jsonError === undefined
  const form = useSignal<'json' | 'text' | 'hex'>(isFormatted ? 'json' : isText ? 'text' : 'hex')
  const options = { ...(isFormatted && { json: 'JSON' }), text: 'Text', hex: 'Hex' }
  const lengthMax = form.value === 'hex' ? shownLengthMax / 4 : shownLengthMax
  return (
    <div>
      <div class="section-head">
        <h3>
          {title}{' '}
          <span class="dim">
            {size(bytes.length)}
            {readable?.message !== undefined && `, ${escapeControls(readable.message)}`}
          </span>{' '}
          {readable && <SchemaBadge id={readable.schemaId} subject={subject} />}
        </h3>
        <span class="actions">
          <Choice
            label={`${title} as`}
            options={options}
            value={form.value}
            choose={(value) => (form.value = value)}
          />
          <Copy
            label={`Copy ${title.toLowerCase()}`}
            text={readable?.json ?? (typeof field === 'string' ? field : field.base64)}
          />
        </span>
      </div>
      {isText && jsonError !== undefined && /^\s*[[{]/.test(text) && (
        <Note tone="warn">This is not valid JSON: {escapeControls(jsonError)}</Note>
      )}
      {form.value === 'json' ? (
        <Code text={indented} language="json" />
      ) : (
        <pre tabIndex={0} class={form.value}>
          {form.value === 'text'
            ? escapeControls(text.slice(0, lengthMax))
            : hexDump(bytes.subarray(0, lengthMax))}
        </pre>
      )}
      {form.value !== 'json' && (form.value === 'hex' ? bytes : text).length > lengthMax && (
        <p class="dim">Truncated for display. Use Copy to get the full content.</p>
      )}
    </div>
  )
}

/**
 * The dialog through which the console makes every change. It first requests a dry run, shows the effect and the
 * equivalent CLI command, and only then enables the confirm button.
 */
import { signal, useSignal } from '@preact/signals'
import type { VNode } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import type { ChangeName } from '../../protocol/http/core/endpoints.ts'
import type { ChangeView } from '../../protocol/http/core/views.ts'
import { apiErrorOf, callApi, node, type ApiRequest } from '../api.ts'
import { changeCount } from '../use-query.ts'
import { dateTime, escapeControls, offset } from '../format.ts'
import { Copy, Note, Message } from './basics.tsx'
import { Table } from './table.tsx'

export interface Field {
  readonly label: string
  readonly value?: string
  readonly hint?: string
  readonly is?: 'number' | 'lines' | 'password'
  readonly options?: readonly string[]
  /** The labels of options whose value is not readable. */
  readonly names?: Readonly<Record<string, string>>
  readonly isNeeded?: true | ((values: Values) => boolean)
  /** A hidden field keeps its value. */
  readonly isShown?: (values: Values) => boolean
}

/** The field of a retry that chooses who receives the records. */
export const retryAudience: Field = {
  label: 'Send to',
  options: ['failed', 'all'],
  names: { failed: 'Only the group that failed', all: 'Every group that reads the topic' },
}

type Values<N extends string = string> = Readonly<Record<N, string>>

export interface Change<E extends ChangeName = ChangeName, N extends string = string> {
  /** Also the label of the confirm button. */
  readonly title: string
  readonly endpoint: E
  readonly fields?: Readonly<Record<N, Field>>
  /** Builds the request. May throw an `Error` that describes invalid values. */
  readonly request: (values: Values<N>) => ApiRequest<E>
  readonly isDangerous?: true
  /** Text that the user must type to confirm the change. */
  readonly confirmText?: string
  /** The link to open after the change. */
  readonly next?: (values: Values<N>) => string
}

interface Preview {
  /** The field values that this preview belongs to. */
  readonly values: Values
  readonly change?: ChangeView
  readonly error?: string
}

const open = signal<Change | undefined>(undefined)
const done = signal('')

/** A button that opens the dialog. Renders nothing if the node does not allow changes. */
export function ChangeButton<E extends ChangeName, N extends string = never>(
  props: Change<E, N> & { readonly label?: string; readonly isMain?: true },
): VNode | null {
  if (node.value?.allowsChanges !== true) return null
  const { label, title, isMain, isDangerous } = props
  const look = isMain ? 'main' : isDangerous ? 'danger' : undefined
  return (
    <button
      type="button"
      class={look}
      aria-label={label === undefined ? undefined : `${label}: ${escapeControls(title)}`}
      onClick={() => (open.value = props)}
    >
      {label ?? title}
    </button>
  )
}

/** Like `ChangeButton`, for a form that must first load what it edits. */
export function EditButton<E extends ChangeName, N extends string>(props: {
  readonly title: string
  readonly load: () => Promise<Omit<Change<E, N>, 'title'>>
}): VNode | null {
  if (node.value?.allowsChanges !== true) return null
  const { title, load } = props
  const edit = (): void => {
    load().then(
      (change) => (open.value = { ...change, title }),
      (cause: unknown) => (done.value = escapeControls(`${title}: ${apiErrorOf(cause).message}`)),
    )
  }
  return (
    <button type="button" aria-label={`Edit: ${escapeControls(title)}`} onClick={edit}>
      Edit
    </button>
  )
}

/** Renders the open dialog, if any, and a toast for the last change. */
export function Changes(): VNode {
  useEffect(() => {
    const timer = setTimeout(() => (done.value = ''), 6000)
    return () => {
      clearTimeout(timer)
    }
  }, [done.value])
  return (
    <>
      {open.value !== undefined && <Dialog key={open.value} change={open.value} />}
      <div class="toast" role="status">
        {done.value}
      </div>
    </>
  )
}

function Dialog({ change }: { readonly change: Change }): VNode {
  const { title, fields = {} } = change
  const dialog = useRef<HTMLDialogElement>(null)
  const values = useSignal(initialValues(fields))
  const confirmation = useSignal('')
  const isBusy = useSignal(false)
  const preview = usePreview(change, values.value)
  const confirmText = change.confirmText ?? preview.value?.change?.confirmText ?? ''
  useEffect(() => dialog.current?.showModal(), [])
  const isReady =
    preview.value?.values === values.value &&
    preview.value.change !== undefined &&
    ['', confirmation.value].includes(confirmText) &&
    !isBusy.value
  const submit = (event: Event): void => {
    event.preventDefault()
    if (!isReady) return
    isBusy.value = true
    callApi(change.endpoint, confirmed(change.request(values.value), preview.value?.change)).then(
      ({ records: [first] = [] }) => {
        done.value = `${escapeControls(title)}: done${first === undefined ? '' : `, at offset ${first.offset} of partition ${first.partition}`}.`
        dialog.current?.close()
        if (change.next !== undefined) location.hash = change.next(values.value)
        changeCount.value += 1
      },
      (cause: unknown) => {
        isBusy.value = false
        preview.value = { ...preview.value, values: values.value, error: apiErrorOf(cause).message }
      },
    )
  }
  return (
    <dialog ref={dialog} aria-labelledby="change-title" onClose={() => (open.value = undefined)}>
      <form onSubmit={submit}>
        <h2 id="change-title">{escapeControls(title)}</h2>
        {shownFields(fields, values.value).map(([name, field]) => (
          <Input
            key={name}
            field={field}
            value={values.value[name] ?? ''}
            set={(text) => (values.value = { ...values.value, [name]: text })}
          />
        ))}
        <div aria-live="polite">
          {preview.value !== undefined && <PreviewPanel preview={preview.value} />}
        </div>
        {confirmText !== '' && (
          <Input
            field={{ label: `Type ${confirmText} to confirm` }}
            value={confirmation.value}
            set={(text) => (confirmation.value = text)}
          />
        )}
        <div class="actions">
          <button type="button" onClick={() => dialog.current?.close()}>
            Cancel
          </button>
          <button
            type="submit"
            class={change.isDangerous || confirmText !== '' ? 'main danger' : 'main'}
            disabled={!isReady}
          >
            {escapeControls(title)}
          </button>
        </div>
      </form>
    </dialog>
  )
}

/** Limits a change to what its preview showed. */
function confirmed(
  request: ApiRequest<ChangeName>,
  shown: ChangeView | undefined,
): ApiRequest<ChangeName> {
  const snapshot = shown?.snapshot
  return snapshot === undefined ? request : { ...request, input: { ...request.input, snapshot } }
}

function shownFields(
  fields: Readonly<Record<string, Field>>,
  values: Values,
): readonly (readonly [string, Field])[] {
  return Object.entries(fields).filter(([, { isShown }]) => isShown?.(values) !== false)
}

function initialValues(fields: Readonly<Record<string, Field>>): Values {
  return Object.fromEntries(
    Object.entries(fields).map(([name, { value, options }]) => [name, value ?? options?.[0] ?? '']),
  )
}

/** Requests a dry run, debounced while the user types. */
function usePreview(
  { endpoint, request, fields = {} }: Change,
  values: Values,
): { value: Preview | undefined } {
  const preview = useSignal<Preview | undefined>(undefined)
  useEffect(() => {
    const abort = new AbortController()
    const look = async (): Promise<Preview | undefined> => {
      if (
        Object.entries(fields).some(
          ([name, { isNeeded }]) =>
            values[name] === '' && (isNeeded === true || isNeeded?.(values) === true),
        )
      )
        return undefined
      const requested = { ...request(values), dryRun: true, signal: abort.signal }
      return callApi(endpoint, requested).then(
        (change) => ({ values, change }),
        (cause: unknown) => ({ values, error: apiErrorOf(cause).message }),
      )
    }
    const show = (next: Preview | undefined): void => {
      if (!abort.signal.aborted) preview.value = next
    }
    const timer = setTimeout(() => {
      look().then(show, (cause: unknown) => {
        show({ values, error: cause instanceof Error ? cause.message : String(cause) })
      })
    }, 200)
    return () => {
      abort.abort()
      clearTimeout(timer)
    }
  }, [values])
  return preview
}

/** The API writes the next occurrence of a schedule in UTC, and the pages show local times. */
function withLocalTime(summary: string): string {
  return summary.replace(/(?<=Next occurrence: )[\d:.T-]+Z/, (iso) => dateTime(Date.parse(iso)))
}

function PreviewPanel({ preview: { change, error } }: { readonly preview: Preview }): VNode {
  return (
    <>
      {change !== undefined && (
        <div class="preview">
          <p>{escapeControls(withLocalTime(change.summary))}</p>
          {change.warnings?.map((warning) => (
            <Note tone="warn">{escapeControls(warning)}</Note>
          ))}
          {change.offsets !== undefined && (
            <Table
              label="Offsets"
              rows={change.offsets}
              empty=""
              columns={[
                { head: 'Partition', cell: ({ topic, partition }) => `${topic}-${partition}` },
                { head: 'From', is: 'number', cell: ({ from }) => offset(from) },
                { head: 'To', is: 'number', cell: ({ to }) => offset(to) },
              ]}
            />
          )}
          <div class="command">
            <code>{escapeControls(change.command)}</code>
            <Copy text={change.command} />
          </div>
        </div>
      )}
      {error !== undefined && (
        <Note tone="bad">
          <Message text={error} />
        </Note>
      )}
    </>
  )
}

export function Input(props: {
  readonly field: Field
  readonly value: string
  readonly set: (text: string) => void
}): VNode {
  const { label, hint, is, options, names } = props.field
  const bound = {
    value: props.value,
    onInput: ({ currentTarget }: { readonly currentTarget: { readonly value: string } }) => {
      props.set(currentTarget.value)
    },
  }
  const typing = { ...bound, placeholder: hint, spellcheck: false, autocapitalize: 'off' } as const
  return (
    <label class="field">
      <span>{label}</span>
      {options !== undefined ? (
        <select {...bound}>
          {options.map((option) => (
            <option value={option}>{names?.[option] ?? option}</option>
          ))}
        </select>
      ) : is === 'lines' ? (
        <textarea {...typing} rows={Math.min(12, Math.max(3, props.value.split('\n').length))} />
      ) : is === 'password' ? (
        <input {...typing} type="password" />
      ) : (
        <input {...typing} inputMode={is === 'number' ? 'numeric' : 'text'} />
      )}
    </label>
  )
}

/** Parses an integer field into `{ [name]: value }`, or `{}` if the field is empty. */
export function numberField<N extends string>(name: N, text: string): Partial<Record<N, number>> {
  if (text.trim() === '') return {}
  if (!/^\s*-?\d+\s*$/.test(text)) throw new Error(`${text} is not an integer.`)
  return { [name]: Number(text) } as Record<N, number>
}

/** Parses lines of `name=value`. */
export function parsePairs(text: string): readonly (readonly [string, string])[] {
  const lines = text.split('\n').filter((line) => line.trim() !== '')
  return lines.map((line) => {
    const at = line.indexOf('=')
    if (at < 1) throw new Error(`Expected one name=value per line, but got: ${line}`)
    return [line.slice(0, at).trim(), line.slice(at + 1)]
  })
}

/**
 * The dialog through which the console makes every change. It first requests a dry run, shows the effect and the
 * equivalent CLI command, and only then enables the confirm button. The confirmation names that dry run, so the node
 * applies it at most once, and only to the target that was shown.
 */
import { type Signal, signal, useSignal } from '@preact/signals'
import type { VNode } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import type { ChangeName } from '../../protocol/http/core/endpoints.ts'
import type { ChangeView } from '../../protocol/http/core/views.ts'
import { apiErrorOf, callApi, node, type ApiRequest } from '../api.ts'
import { changeCount } from '../use-query.ts'
import { dateTime, escapeControls, offset } from '../format.ts'
import { type Field, readValues, shownFields, type Values, withLabels } from '../fields.ts'
import { Copy, Note, Message } from './basics.tsx'
import { Table } from './table.tsx'

/** The field of a retry that chooses who receives the records. */
export const retryAudience: Field = {
  label: 'Send to',
  options: ['failed', 'all'],
  names: { failed: 'Only the group that failed', all: 'Every group that reads the topic' },
}

export interface Change<E extends ChangeName = ChangeName, N extends string = string> {
  /** Also the label of the confirm button. */
  readonly title: string
  readonly endpoint: E
  readonly fields?: Readonly<Record<N, Field>>
  /**
   * Builds the request. A form that starts with stored values sends only the edited ones, so that it keeps what others
   * have changed since. May throw an `Error` that describes invalid values.
   */
  readonly request: (values: Values<N>, isEdited: (name: N) => boolean) => ApiRequest<E>
  readonly isDangerous?: true
  /** The summary of the response says what happened, and is shown afterwards. */
  readonly showsResult?: true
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

type Confirmation = ApiRequest<ChangeName> & { readonly previewId: string }

/** A confirmation that failed. */
interface Failure {
  readonly message: string
  /** Set from a lost response until the node reports its outcome. The fields are locked, and a press repeats it. */
  readonly lost?: Confirmation
}

/** The state of the open dialog. It outlives the component, which a login replaces while an outcome may be unknown. */
interface Form {
  readonly change: Change
  readonly values: Signal<Values>
  readonly isBusy: Signal<boolean>
  readonly failure: Signal<Failure | undefined>
}

const mayBeApplied = 'The node did not respond, so the change may have been applied.'
const lostResponse = `${mayBeApplied} Press the button again to find out: it is not applied twice.`

const open = signal<Form | undefined>(undefined)
const done = signal('')

function openDialog(change: Change): void {
  const values = signal(initialValues(change.fields ?? {}))
  open.value = { change, values, isBusy: signal(false), failure: signal(undefined) }
}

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
      onClick={() => {
        openDialog(props)
      }}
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
      (change) => {
        openDialog({ ...change, title })
      },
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
    const timer = setTimeout(() => (done.value = ''), Math.max(6000, 80 * done.value.length))
    return () => {
      clearTimeout(timer)
    }
  }, [done.value])
  useEffect(() => {
    const close = (): void => {
      open.value = undefined
    }
    addEventListener('popstate', close)
    return () => {
      removeEventListener('popstate', close)
    }
  }, [])
  return (
    <>
      {open.value !== undefined && <Dialog key={open.value} form={open.value} />}
      <div class="toast" role="status">
        {done.value}
      </div>
    </>
  )
}

function Dialog({ form }: { readonly form: Form }): VNode {
  const { change, values } = form
  const [isBusy, failure] = [form.isBusy.value, form.failure.value]
  const { title, fields = {} } = change
  const dialog = useRef<HTMLDialogElement>(null)
  const confirmation = useSignal('')
  const preview = usePreview(change, values.value)
  const { change: shown } = preview.value?.values === values.value ? preview.value : {}
  const isSent = isBusy || failure?.lost !== undefined
  const confirmText = change.confirmText ?? preview.value?.change?.confirmText ?? ''
  useEffect(() => dialog.current?.showModal(), [])
  const isReady =
    (shown !== undefined || isSent) && ['', confirmation.value].includes(confirmText) && !isBusy
  const submit = (event: Event): void => {
    event.preventDefault()
    if (isReady) confirm(form, shown, () => dialog.current?.close())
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
            isLocked={isSent}
            set={(text) => (values.value = { ...values.value, [name]: text })}
          />
        ))}
        <div aria-live="polite">
          {preview.value !== undefined && <PreviewPanel preview={preview.value} />}
          {failure !== undefined && failure.message !== preview.value?.error && (
            <Note tone="bad">
              <Message text={failure.message} />
            </Note>
          )}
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
            {isSent ? 'Close' : 'Cancel'}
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

/** Sends the confirmation of the preview `shown`, or repeats one whose response was lost. */
function confirm(form: Form, shown: ChangeView | undefined, close: () => void): void {
  const { change, values, isBusy, failure } = form
  const { previewId = '', snapshot } = shown ?? {}
  const sent = values.value
  const request = requestOf(change, sent)
  const { lost } = failure.value ?? {}
  const limited = snapshot !== undefined && { input: { ...request.input, snapshot } }
  const confirmation = lost ?? { ...request, ...limited, previewId }
  const confirms = { previewId: confirmation.previewId, repeat: lost !== undefined }
  isBusy.value = true
  callApi(change.endpoint, { ...confirmation, confirms }).then(
    (result) => {
      done.value = escapeControls(outcomeOf(change, result))
      changeCount.value += 1
      if (open.value !== form) return
      close()
      open.value = undefined
      if (change.next !== undefined) location.hash = change.next(sent)
    },
    (cause: unknown) => {
      const { status, message, isResponseLost } = apiErrorOf(cause)
      // The node reports a failed or unknown outcome with 409. Any other error is about the repeat itself.
      const isUnknown = isResponseLost || (lost !== undefined && status !== 409)
      const labelled = withLabels(message, change.fields ?? {})
      isBusy.value = false
      if (open.value !== form) {
        const text = isUnknown ? `${mayBeApplied} Check before you make it again.` : labelled
        done.value = escapeControls(`${change.title}: ${text}`)
      } else if (isUnknown) {
        const text = isResponseLost ? lostResponse : `${lostResponse} ${message}`
        failure.value = { message: text, lost: confirmation }
      } else {
        failure.value = { message: labelled }
        // A preview can be confirmed once, so request another.
        values.value = { ...values.value }
      }
    },
  )
}

function outcomeOf({ title, showsResult }: Change, result: ChangeView): string {
  const [first] = result.records ?? []
  if (first !== undefined)
    return `${title}: done, at offset ${first.offset} of partition ${first.partition}.`
  return showsResult ? result.summary : `${title}: done.`
}

function requestOf({ request, fields = {} }: Change, values: Values): ApiRequest<ChangeName> {
  const initial = initialValues(fields)
  return request(readValues(fields, values), (name) => values[name] !== initial[name])
}

function initialValues(fields: Readonly<Record<string, Field>>): Values {
  return Object.fromEntries(
    Object.entries(fields).map(([name, { value, options }]) => [name, value ?? options?.[0] ?? '']),
  )
}

/** Requests a dry run, debounced while the user types. It repeats one that may succeed later, as once a group has stopped. */
function usePreview(change: Change, values: Values): { value: Preview | undefined } {
  const { endpoint, fields = {} } = change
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
      const requested = { ...requestOf(change, values), dryRun: true, signal: abort.signal }
      return callApi(endpoint, requested).then(
        (planned) => ({ values, change: planned }),
        (cause: unknown) => {
          const { message, status, isTransient } = apiErrorOf(cause)
          if ((isTransient || status === 409) && !abort.signal.aborted)
            timer = setTimeout(refresh, 2000)
          return { values, error: withLabels(message, fields) }
        },
      )
    }
    const show = (next: Preview | undefined): void => {
      if (!abort.signal.aborted) preview.value = next
    }
    const refresh = (): void => {
      look().then(show, (cause: unknown) => {
        show({ values, error: cause instanceof Error ? cause.message : String(cause) })
      })
    }
    let timer = setTimeout(refresh, 200)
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
  readonly isLocked?: boolean
}): VNode {
  const { label, hint, is, options, names } = props.field
  const bound = {
    value: props.value,
    disabled: props.isLocked === true,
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

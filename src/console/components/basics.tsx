/** The basic components that all pages use. Data from the cluster is always rendered as text, never as markup. */
import { useSignal } from '@preact/signals'
import type { ComponentChildren, VNode } from 'preact'
import { useEffect } from 'preact/hooks'
import { isNodeDown } from '../api.ts'
import { updateQuery, link, route } from '../route.ts'
import type { QueryResult } from '../use-query.ts'
import { escapeControls } from '../format.ts'

export type Tone = 'good' | 'warn' | 'bad' | 'plain'

interface Parent {
  readonly children?: ComponentChildren
}

/** The page header: a title, a line of summary details, and action buttons as children. */
export function PageHeader(
  props: Parent & {
    readonly title: string
    readonly above?: string
    readonly details?: readonly ComponentChildren[] | undefined
  },
): VNode {
  const { title, above, details = [], children } = props
  useEffect(() => {
    document.title = `${escapeControls(title)} · Sluice`
  }, [title])
  return (
    <header class="head">
      <div>
        {above !== undefined && (
          <a class="above" href={link([above.toLowerCase()])}>
            {above}
          </a>
        )}
        <h1>{escapeControls(title)}</h1>
        <ul class="facts">
          {details.map((detail) => (
            <li>{detail}</li>
          ))}
        </ul>
      </div>
      <div class="actions">{children}</div>
    </header>
  )
}

export function Section({
  title,
  aside,
  children,
}: Parent & { readonly title: string; readonly aside?: ComponentChildren }): VNode {
  return (
    <section aria-label={escapeControls(title)}>
      <div class="section-head">
        <h2>{escapeControls(title)}</h2>
        {aside}
      </div>
      {children}
    </section>
  )
}

/** The tabs of a page. Each is a pair of its route segment below `path` and its label. */
export function Tabs(props: {
  readonly label: string
  readonly path: readonly string[]
  readonly tabs: readonly (readonly [string, string])[]
  readonly current: string | undefined
}): VNode {
  return (
    <nav class="tabs" aria-label={props.label}>
      {props.tabs.map(([key, label]) => (
        <a
          href={link([...props.path, key])}
          aria-current={key === props.current ? 'page' : undefined}
        >
          {label}
        </a>
      ))}
    </nav>
  )
}

/**
 * Renders a query's value once it has loaded, or else its error. The layout reports stale values, and a node that is
 * down, once for the whole page.
 */
export function Loaded<T>({
  result,
  children,
}: {
  readonly result: QueryResult<T>
  readonly children: (value: T) => ComponentChildren
}): VNode {
  const { value, error } = result
  if (value !== undefined) return <>{children(value)}</>
  if (isNodeDown.value) return <p class="empty">Unknown until the node responds.</p>
  if (error === undefined) return <p class="empty loading">Loading…</p>
  return (
    <Note tone={error.status === 403 || error.status === 409 ? 'plain' : 'bad'}>
      <Message text={error.message} />
    </Note>
  )
}

export function Note({ tone, children }: Parent & { readonly tone: Tone }): VNode {
  return (
    <div class={`note ${tone}`} role={tone === 'bad' ? 'alert' : 'status'}>
      <span class="sign" aria-hidden="true">
        {{ good: '✓', warn: '!', bad: '!', plain: 'i' }[tone]}
      </span>
      <div>{children}</div>
    </div>
  )
}

/** A message from the cluster. A trailing `sluice` command is rendered as code, and `sluice why` also as a link. */
export function Message({ text }: { readonly text: string }): VNode {
  const [, words = text, command] = /^([^]*?: )(sluice [a-z].*)$/.exec(text) ?? []
  const [, type, name] = /^sluice why (broker|topic) (\S+)$/.exec(command ?? '') ?? []
  const code = <code>{escapeControls(command ?? '')}</code>
  return (
    <>
      {escapeControls(words)}
      {command !== undefined &&
        (type === undefined ? code : <a href={link(['why'], { type, name })}>{code}</a>)}
    </>
  )
}

export function Badge({ tone, children }: Parent & { readonly tone: Tone }): VNode {
  return <span class={`badge ${tone}`}>{children}</span>
}

/** A link to the page of a topic or group. */
export function ResourceLink({
  to,
  name,
}: {
  readonly to: 'topics' | 'groups'
  readonly name: string
}): VNode {
  return (
    <a class="name" href={link([to, name])}>
      {escapeControls(name)}
    </a>
  )
}

/** A bar for a fraction from 0 to 1. It is hidden from screen readers, because the number is shown next to it. */
export function Meter({ share, tone }: { readonly share: number; readonly tone: Tone }): VNode {
  return (
    <span class={`meter ${tone}`} aria-hidden="true">
      <span style={{ width: `${share > 0 ? Math.max(2, Math.min(1, share) * 100) : 0}%` }} />
    </span>
  )
}

/** A group of buttons of which exactly one is selected. */
export function Choice<T extends string>(props: {
  readonly label: string
  readonly options: Readonly<Partial<Record<T, string>>>
  readonly value: T
  readonly choose: (value: T) => void
}): VNode {
  return (
    <span class="choice" role="group" aria-label={props.label}>
      {(Object.keys(props.options) as T[]).map((value) => (
        <button
          type="button"
          aria-pressed={value === props.value}
          onClick={() => {
            props.choose(value)
          }}
        >
          {props.options[value]}
        </button>
      ))}
    </span>
  )
}

/** An on/off button whose state is a query parameter of the route. */
export function Toggle({ name, label }: { readonly name: string; readonly label: string }): VNode {
  const isOn = route.value.query[name] === 'on'
  return (
    <button
      type="button"
      class={name}
      aria-pressed={isOn}
      onClick={() => {
        updateQuery({ [name]: isOn ? '' : 'on' })
      }}
    >
      {label}
    </button>
  )
}

/** A filter field for a list. Its text is the route's `find` parameter. */
export function FilterInput({ label }: { readonly label: string }): VNode {
  return (
    <input
      type="search"
      class="finder"
      aria-label={label}
      placeholder={`${label}  ( / )`}
      value={route.value.query['find'] ?? ''}
      onInput={({ currentTarget }) => {
        updateQuery({ find: currentTarget.value })
      }}
    />
  )
}

/** The props of a text field that starts with a value from the route, and follows it without losing the focus. */
export function useDraft(applied: string): {
  readonly value: string
  readonly onInput: (event: { readonly currentTarget: { readonly value: string } }) => void
} {
  const draft = useSignal(applied)
  useEffect(() => {
    draft.value = applied
  }, [applied])
  return { value: draft.value, onInput: ({ currentTarget }) => (draft.value = currentTarget.value) }
}

/** Whether any of the names contains the filter text. */
export function matchesFilter(...names: readonly string[]): boolean {
  const filter = (route.value.query['find'] ?? '').trim().toLowerCase()
  return names.some((name) => name.toLowerCase().includes(filter))
}

export function Copy({
  text,
  label = 'Copy',
}: {
  readonly text: string
  readonly label?: string
}): VNode {
  const caption = useSignal(label)
  const copy = ({ currentTarget }: { readonly currentTarget: HTMLElement }): void => {
    toClipboard(text, currentTarget).then(
      () => (caption.value = 'Copied'),
      () => (caption.value = 'Copy failed'),
    )
    setTimeout(() => (caption.value = label), 1500)
  }
  return (
    <button type="button" onClick={copy} aria-live="polite">
      {caption.value}
    </button>
  )
}

/** The Clipboard API needs a secure context (HTTPS or localhost). Other pages select the text and copy it. */
async function toClipboard(text: string, button: HTMLElement): Promise<void> {
  if (isSecureContext) return navigator.clipboard.writeText(text)
  const field = Object.assign(document.createElement('textarea'), { value: text })
  button.after(field)
  field.select()
  // eslint-disable-next-line @typescript-eslint/no-deprecated -- the only way without https
  document.execCommand('copy')
  field.remove()
  button.focus()
}

/** A list of labelled values about one resource. A row whose value is `false` is left out. */
export function Facts({
  rows,
}: {
  readonly rows: readonly (readonly [string, ComponentChildren])[]
}): VNode {
  return (
    <dl class="sheet">
      {rows
        .filter(([, value]) => value !== false)
        .map(([label, value]) => (
          <>
            <dt>{label}</dt>
            <dd>{value}</dd>
          </>
        ))}
    </dl>
  )
}

interface Tile {
  readonly label: string
  readonly value: string
  readonly detail?: string | undefined
  /** The colour of the detail. */
  readonly tone?: Tone | undefined
  readonly href?: string
}

/** A row of tiles with a page's key figures. */
export function Tiles({ tiles }: { readonly tiles: readonly Tile[] }): VNode {
  return (
    <ul class="tiles" aria-label="Key figures">
      {tiles.map(({ label, value, detail, tone = 'plain', href }) => (
        <li>
          {href === undefined ? <span>{label}</span> : <a href={href}>{label}</a>}
          <b>{value}</b>
          <span class={`small ${tone}`}>{detail}</span>
        </li>
      ))}
    </ul>
  )
}

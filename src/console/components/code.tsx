/**
 * Shows JSON or Protobuf with highlighting and foldable blocks. It renders a limited number of lines at a time, so that a
 * text of a megabyte stays responsive.
 */
import { useSignal } from '@preact/signals'
import type { ComponentChildren, VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import { count, escapeControls } from '../format.ts'

export type Language = 'json' | 'protobuf'

const pageLineCount = 500
const lineLengthMax = 20_000

/** Each pattern captures a name, a string, a literal and a comment. */
const tokenPatterns: Readonly<Record<Language, RegExp>> = {
  json: /("[^"\\]*(?:\\.[^"\\]*)*")(?=:)|("[^"\\]*(?:\\.[^"\\]*)*"?)|(-?\d[\d.eE+-]*|true|false|null)|(\/\/.*)/g,
  protobuf:
    /\b(syntax|package|import|option|message|enum|oneof|map|repeated|optional|required|reserved|service|rpc|returns|extend)\b|("[^"\\]*(?:\\.[^"\\]*)*"?)|\b(\d+|true|false)\b|(\/\/.*)/g,
}
const tokenClasses = ['name', 'string', 'literal', 'dim']

/** One line with its tokens highlighted. A very long line is truncated. */
export function highlighted(line: string, language: Language): ComponentChildren {
  if (line.length > lineLengthMax)
    return [
      escapeControls(line.slice(0, lineLengthMax)),
      <i class="dim"> … {count(line.length - lineLengthMax)} more characters</i>,
    ]
  return line.split(tokenPatterns[language]).map((part: string | undefined, index) => {
    const kind = tokenClasses[(index % 5) - 1]
    if (part === undefined || kind === undefined) return escapeControls(part ?? '')
    return <span class={kind}>{escapeControls(part)}</span>
  })
}

/** Maps each line that opens a block to the line that closes it. The text must be indented. */
function blocksOf(lines: readonly string[]): ReadonlyMap<number, number> {
  const blocks = new Map<number, number>()
  const open: number[] = []
  for (const [index, line] of lines.entries()) {
    const start = /^\s*[}\]]/.test(line) ? open.pop() : undefined
    if (start !== undefined) blocks.set(start, index)
    if (line.endsWith('{') || line.endsWith('[')) open.push(index)
  }
  return blocks
}

/** The fold buttons are one tab stop. The arrow keys move between them. */
function moveFocus(event: KeyboardEvent & { readonly currentTarget: HTMLElement }): void {
  const buttons = [...event.currentTarget.querySelectorAll('button')]
  const at = buttons.findIndex((button) => button === event.target)
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key]
  const next = at < 0 || step === undefined ? undefined : buttons[at + step]
  if (next === undefined) return
  event.preventDefault()
  next.focus()
}

export function Code(props: {
  readonly text: string
  readonly language: Language
  readonly isNumbered?: true
}): VNode {
  const { text, language, isNumbered } = props
  const lines = useMemo(() => text.trimEnd().split(/\r?\n/), [text])
  const blocks = useMemo(() => blocksOf(lines), [lines])
  const folded = useSignal<ReadonlySet<number>>(new Set())
  const shownCount = useSignal(pageLineCount)
  const toggle = (index: number): void => {
    const next = new Set(folded.value)
    if (!next.delete(index)) next.add(index)
    folded.value = next
  }
  const rows: VNode[] = []
  let [next, hasTabStop] = [0, false]
  while (next < lines.length && rows.length < shownCount.value) {
    const [index, end, line = ''] = [next, blocks.get(next), lines[next]]
    const foldedEnd = folded.value.has(index) ? end : undefined
    rows.push(
      <div key={index} data-line={isNumbered && index + 1}>
        {end !== undefined && (
          <button
            type="button"
            tabIndex={hasTabStop ? -1 : 0}
            aria-expanded={foldedEnd === undefined}
            aria-label={`Block at line ${index + 1}`}
            onClick={() => {
              toggle(index)
            }}
          />
        )}
        {highlighted(line, language)}
        {foldedEnd !== undefined && [
          <span class="folded">{count(foldedEnd - index - 1)} hidden</span>,
          escapeControls(lines[foldedEnd]?.trim().slice(0, 100) ?? ''),
        ]}
      </div>,
    )
    hasTabStop ||= end !== undefined
    next = (foldedEnd ?? index) + 1
  }
  return (
    <>
      <pre
        tabIndex={0}
        class={`code ${language}${isNumbered ? ' numbered' : ''}`}
        onKeyDown={moveFocus}
      >
        {rows}
      </pre>
      {next < lines.length && (
        <p class="more">
          {count(next)} of {count(lines.length)} lines
          <button type="button" onClick={() => (shownCount.value += 4 * pageLineCount)}>
            Show more
          </button>
        </p>
      )}
    </>
  )
}

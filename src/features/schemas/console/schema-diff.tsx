/** The differences between two versions of a subject, as a unified diff of their references and their text. */
import { useSignal } from '@preact/signals'
import type { VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import type { SubjectView } from '../endpoints.ts'
import { Badge, Note } from '../../../console/components/basics.tsx'
import { highlighted } from '../../../console/components/code.tsx'
import { count, counted } from '../../../console/format.ts'
import { type DiffLine, diffLines } from './line-diff.ts'
import { languageOf, layoutOf, referenceLines } from './schema-text.ts'

const contextLineCount = 6
const pageLineCount = 500

interface Side {
  readonly lines: readonly string[]
  /** The references come first, and have no line numbers. */
  readonly referenceCount: number
}

function sideOf(view: SubjectView): Side {
  const references = referenceLines(view).map((line) => `// reference ${line}`)
  const lines = [...references, ...layoutOf(view).trimEnd().split(/\r?\n/)]
  return { lines, referenceCount: references.length }
}

function numberOf(index: number | undefined, { referenceCount }: Side): number | string {
  return index === undefined || index < referenceCount ? '' : index - referenceCount + 1
}

function isChanged({ before, after }: DiffLine): boolean {
  return before === undefined || after === undefined
}

/** Replaces each run of lines that is far from any change with its length. */
function withContext(lines: readonly DiffLine[]): readonly (DiffLine | number)[] {
  const isNear = new Uint8Array(lines.length)
  for (const [index, line] of lines.entries())
    if (isChanged(line))
      isNear.fill(1, Math.max(0, index - contextLineCount), index + contextLineCount + 1)
  const rows: (DiffLine | number)[] = []
  for (const [index, line] of lines.entries()) {
    const last = rows.at(-1)
    if (isNear[index] === 1) rows.push(line)
    else if (typeof last === 'number') rows[rows.length - 1] = last + 1
    else rows.push(1)
  }
  return rows
}

export function SchemaDiff(props: { readonly from: SubjectView; readonly to: SubjectView }): VNode {
  const { from, to } = props
  const { left, right, lines, isMinimal } = useMemo(() => {
    const sides = { left: sideOf(from), right: sideOf(to) }
    // A line is not changed by the comma that a following item adds.
    const compared = (side: Side): readonly string[] =>
      side.lines.map((line) => line.replace(/,$/, ''))
    return { ...sides, ...diffLines(compared(sides.left), compared(sides.right)) }
  }, [from.selected.id, to.selected.id])
  const showsAll = useSignal(false)
  const shownCount = useSignal(pageLineCount)
  const rows = useMemo(() => (showsAll.value ? lines : withContext(lines)), [lines, showsAll.value])
  const [addedCount, removedCount] = [
    lines.length - left.lines.length,
    lines.length - right.lines.length,
  ]
  if (addedCount + removedCount === 0)
    return <p class="empty">The two versions have the same text and references.</p>
  const rowOf = (row: DiffLine | number): VNode => {
    if (typeof row === 'number') return <div class="gap">{counted(row, 'unchanged line')}</div>
    const { before, after } = row
    const text = (after === undefined ? left.lines[before ?? 0] : right.lines[after]) ?? ''
    const Tag = before === undefined ? 'ins' : after === undefined ? 'del' : 'div'
    return (
      <Tag>
        <span data-number={numberOf(before, left)} />
        <span data-number={numberOf(after, right)} />
        <span>{highlighted(text, languageOf(after === undefined ? from : to))}</span>
      </Tag>
    )
  }
  return (
    <>
      {!isMinimal && (
        <Note tone="plain">
          These versions differ in too many lines to align them. The differing part is shown as
          replaced.
        </Note>
      )}
      <div class="card">
        <div class="card-head">
          <span>
            <Badge tone="good">{count(addedCount)} added</Badge>
            <Badge tone="bad">{count(removedCount)} removed</Badge>
          </span>
          <span class="actions">
            <button
              type="button"
              aria-pressed={showsAll.value}
              onClick={() => (showsAll.value = !showsAll.value)}
            >
              Unchanged lines
            </button>
          </span>
        </div>
        <pre class="diff" tabIndex={0}>
          {rows.slice(0, shownCount.value).map(rowOf)}
        </pre>
        {rows.length > shownCount.value && (
          <p class="more">
            {count(shownCount.value)} of {count(rows.length)} lines
            <button type="button" onClick={() => (shownCount.value += 4 * pageLineCount)}>
              Show more
            </button>
          </p>
        )}
      </div>
    </>
  )
}

/** A sortable table. It renders 100 rows until the user asks for more, so that long lists stay fast. */
import { useSignal } from '@preact/signals'
import type { ComponentChildren, VNode } from 'preact'
import { count } from '../format.ts'

export interface Column<R> {
  /** Empty for a column of buttons. */
  readonly head: string
  readonly cell: (row: R) => ComponentChildren
  /** The sort key, which makes the column sortable. Numbers first sort descending, and strings ascending. */
  readonly by?: (row: R) => number | string
  /**
   * The CSS class. `number` is right-aligned, `extra` is hidden on narrow screens, and `whole` never wraps. On narrow
   * screens, a row with a `whole` cell is laid out as a card.
   */
  readonly is?:
    | 'number'
    | 'extra'
    | 'number extra'
    | 'wide'
    | 'whole'
    | 'whole labelled'
    | 'whole extra'
    | 'value'
    | 'buttons'
    | 'buttons extra'
}

const pageRowCount = 100
const collator = new Intl.Collator('en', { numeric: true })

export function Table<R>(props: {
  readonly label: string
  readonly columns: readonly Column<R>[]
  readonly rows: readonly R[]
  /** Shown instead of the table if there are no rows. It should suggest a next step. */
  readonly empty: ComponentChildren
}): VNode {
  const { label, columns, rows } = props
  const order = useSignal({ head: '', sign: 1 })
  const shownCount = useSignal(pageRowCount)
  const { head: sortedHead, sign } = order.value
  const by = columns.find(({ head }) => head === sortedHead)?.by
  const [first] = rows
  if (first === undefined) return <p class="empty">{props.empty}</p>
  const sorted =
    by === undefined ? rows : rows.toSorted((one, other) => sign * compare(by(one), by(other)))
  const headOf = ({ head, by: key, is }: Column<R>): VNode => {
    const direction =
      head !== sortedHead || key === undefined ? undefined : sign > 0 ? 'ascending' : 'descending'
    const next = head === sortedHead ? -sign : typeof key?.(first) === 'number' ? -1 : 1
    return (
      <th scope="col" class={is} aria-sort={direction}>
        {head === '' && <span class="unseen">Actions</span>}
        {key === undefined ? (
          head
        ) : (
          <button type="button" onClick={() => (order.value = { head, sign: next })}>
            {head}
          </button>
        )}
      </th>
    )
  }
  return (
    <div class="table">
      <table aria-label={label}>
        <thead>
          <tr>{columns.map(headOf)}</tr>
        </thead>
        <tbody>
          {sorted.slice(0, shownCount.value).map((row) => (
            <tr>
              {columns.map(({ head, cell, is }) => (
                <td class={is} data-head={head}>
                  {cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {rows.length > shownCount.value && (
        <p class="more">
          {count(shownCount.value)} of {count(rows.length)}
          <button type="button" onClick={() => (shownCount.value += 5 * pageRowCount)}>
            Show more
          </button>
        </p>
      )}
    </div>
  )
}

function compare(one: number | string, other: number | string): number {
  return typeof one === 'number' && typeof other === 'number'
    ? one - other
    : collator.compare(String(one), String(other))
}

/** Reads the committed rows of flows from the index of a `__scheduled` replica. Every call can throw `StorageFault`. */
import {
  decodeRow,
  rowKey,
  type RowKind,
  rowNameOf,
  type Rows,
  type RowSource,
} from '../../core/flow/flow-rows.ts'
import { type ScheduleIndex } from '../schedule/schedule-index.ts'

/** The names that start with `prefix`, from `from` on. */
interface NameRange {
  readonly prefix?: string
  readonly from?: string
  readonly reverse?: boolean
}

export class FlowIndex implements RowSource {
  readonly #index: ScheduleIndex

  constructor(index: ScheduleIndex) {
    this.#index = index
  }

  get<Kind extends RowKind>(kind: Kind, name: string): Rows[Kind] | undefined {
    const value = this.#index.row(rowKey(kind, name))
    return value && decodeRow(kind, value)
  }

  async names(
    kind: RowKind,
    { prefix = '', from = prefix, reverse = false }: NameRange,
    countMax: number,
  ): Promise<readonly string[]> {
    const to = Uint8Array.of(...rowKey(kind, prefix), 0xff)
    const range = { from: rowKey(kind, from), to, reverse }
    return (await this.#index.keysIn(range, countMax)).map(rowNameOf)
  }

  /** Like `names`, with the rows. It skips those deleted meanwhile, and is shorter than `countMax` only at the end of the range. */
  async page<Kind extends RowKind>(
    kind: Kind,
    range: Omit<NameRange, 'reverse'>,
    countMax: number,
  ): Promise<readonly { readonly name: string; readonly row: Rows[Kind] }[]> {
    const page: { readonly name: string; readonly row: Rows[Kind] }[] = []
    for (let rest = range; page.length < countMax;) {
      const count = countMax - page.length
      const names = await this.names(kind, rest, count)
      for (const name of names) {
        const row = this.get(kind, name)
        if (row !== undefined) page.push({ name, row })
      }
      if (names.length < count) break
      rest = { ...range, from: `${names.at(-1)}\0` }
    }
    return page
  }

  async has(kind: RowKind, prefix: string): Promise<boolean> {
    return (await this.names(kind, { prefix }, 1)).length > 0
  }
}

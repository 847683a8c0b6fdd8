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

  /** Like `names`, with the rows. It omits one that has been deleted meanwhile. */
  async page<Kind extends RowKind>(
    kind: Kind,
    range: NameRange,
    countMax: number,
  ): Promise<readonly { readonly name: string; readonly row: Rows[Kind] }[]> {
    return (await this.names(kind, range, countMax)).flatMap((name) => {
      const row = this.get(kind, name)
      return row === undefined ? [] : { name, row }
    })
  }

  async has(kind: RowKind, prefix: string): Promise<boolean> {
    return (await this.names(kind, { prefix }, 1)).length > 0
  }
}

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
    { prefix = '', from = prefix }: NameRange,
    countMax: number,
  ): Promise<readonly string[]> {
    const range = { from: rowKey(kind, from), to: Uint8Array.of(...rowKey(kind, prefix), 0xff) }
    return (await this.#index.keysIn(range, countMax)).map(rowNameOf)
  }

  async has(kind: RowKind, prefix: string): Promise<boolean> {
    return (await this.names(kind, { prefix }, 1)).length > 0
  }
}

/** The input and the result of a merge of two metadata histories. */
import { type MetadataImage } from '../../../metadata/core/image/image.ts'
import { type MetadataRecord } from '../../../metadata/core/records/record.ts'

export interface Histories {
  /** The last state that both share. It is the empty image if the intact node no longer has that state. */
  readonly common: MetadataImage
  /** The newest state of the intact node. */
  readonly intact: MetadataImage
  /** The state of the quorum. */
  readonly live: MetadataImage
}

/** A change that the intact node has and the quorum lacks. */
export interface LostChange {
  readonly text: string
  /** The records that restore it. Absent if it stays undone, and then `text` says why. */
  readonly records?: readonly MetadataRecord[]
}

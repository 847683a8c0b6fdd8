/**
 * The input and the result of the controller's decisions. Deciders are pure functions of a `ClusterView` that
 * return metadata records, by the rules of every machine (`core/term`). With a `Draft` one decision builds on
 * its own earlier records, through the code that will replay them.
 */
import { type ConfigViewer } from '../config/effective-config.ts'
import { applyRecords } from '../metadata/delta/apply.ts'
import { type MetadataImage } from '../metadata/image/image.ts'
import { type MetadataRecord } from '../metadata/records/record.ts'
import { type Decision as MachineDecision } from '../term/machine.ts'
import { type LogReports } from './election/log-reports.ts'

/** The records and the answer, or a refusal. */
export type Decision<T> = MachineDecision<MetadataRecord, T>

/** The input of a decision: an image and the settings of the node that decides. */
export interface ClusterView {
  readonly image: MetadataImage
  readonly viewer: ConfigViewer
  /** Absent where only an image is at hand: then logs are known only from registrations. */
  readonly logReports?: LogReports | undefined
}

/** An image that is ahead of the log by the records of one decision. */
export class Draft {
  readonly #base: ClusterView
  readonly #records: MetadataRecord[] = []
  #image: MetadataImage
  /** How many of the records are in the image. */
  #appliedCount = 0

  constructor(view: ClusterView) {
    this.#image = view.image
    this.#base = view
  }

  /**
   * The image with all records so far. Each call after an `add` copies the partition lists of the changed topics,
   * so a loop over partitions takes one view before it begins.
   */
  view(): ClusterView {
    if (this.#appliedCount < this.#records.length) {
      const at = { offset: this.#image.offset, epoch: this.#image.epoch }
      this.#image = applyRecords(this.#image, this.#records.slice(this.#appliedCount), at).image
      this.#appliedCount = this.#records.length
    }
    return { ...this.#base, image: this.#image }
  }

  /** All records so far. */
  records(): readonly MetadataRecord[] {
    return this.#records
  }

  /** Adds records to the decision. */
  add(records: readonly MetadataRecord[]): void {
    for (const record of records) this.#records.push(record)
  }
}

/**
 * The input and result types of the controller's decisions. A decider is a pure function of a `ClusterView` that
 * returns metadata records, following the rules in `log/state-machine/core`. A `Draft` lets a decision see the effect of
 * its own earlier records, using the same code that will replay them.
 */
import { type DirectoryId, type NodeId } from '../../../base/id.ts'
import { applyRecords } from '../../metadata/core/delta/apply.ts'
import { type MetadataImage } from '../../metadata/core/image/image.ts'
import { type MetadataRecord } from '../../metadata/core/records/record.ts'
import { type Decision as MachineDecision } from '../../../log/state-machine/core/state-machine.ts'
import { type LogReports } from './election/log-reports.ts'
import { type ConfigView, type FeatureRules } from './feature-rules.ts'

/** The records to append and the response, or a rejection. */
export type Decision<T> = MachineDecision<MetadataRecord, T>

/** The input of a decision: an image, the settings of the deciding node, and the rules of its features. */
export interface ClusterView extends ConfigView {
  readonly features: readonly FeatureRules[]
  /** Absent when the caller has only an image. Elections then know logs only from broker registrations. */
  readonly logReports?: LogReports | undefined
  /** Whether the broker's last heartbeat reported that the directory is full or hangs. */
  readonly isUnavailable?: ((id: NodeId, directoryId: DirectoryId) => boolean) | undefined
}

/** Collects the records of one decision, and provides the image that results from them. */
export class Draft {
  readonly #base: ClusterView
  readonly #records: MetadataRecord[] = []
  #image: MetadataImage
  /** How many of the records have been applied to the image. */
  #appliedCount = 0

  constructor(view: ClusterView) {
    this.#image = view.image
    this.#base = view
  }

  /**
   * Returns the image with all records so far applied. Each call after an `add` copies the partition lists of the
   * changed topics, so a loop over partitions should take one view before it starts.
   */
  view(): ClusterView {
    if (this.#appliedCount < this.#records.length) {
      const at = { offset: this.#image.offset, epoch: this.#image.epoch }
      this.#image = applyRecords(this.#image, this.#records.slice(this.#appliedCount), at).image
      this.#appliedCount = this.#records.length
    }
    return { ...this.#base, image: this.#image }
  }

  records(): readonly MetadataRecord[] {
    return this.#records
  }

  add(records: readonly MetadataRecord[]): void {
    for (const record of records) this.#records.push(record)
  }
}

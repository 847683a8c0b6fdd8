/**
 * The set of writers for a directory's shared files: one for checkpoints, one for rewrites, and several for direct
 * writes. All logs of a topic use the same direct writer. Their records are deleted together, by retention or with the
 * topic, which then frees entire files.
 */
import { utf8 } from '../../../base/bytes.ts'
import { crc32c } from '../../../base/crc32c.ts'
import { type TopicId } from '../../../base/id.ts'
import { SharedWriter, type SharedWriterDeps } from './shared-writer.ts'

export class SharedWriters {
  readonly forCheckpoints: SharedWriter
  /** Compaction and evacuation use separate files, because fsyncs of the checkpoint file must stay short. */
  readonly forRewrites: SharedWriter
  readonly #usedTopicWriters = new Set<SharedWriter>()
  readonly #topicWriters: readonly SharedWriter[]

  constructor(deps: SharedWriterDeps) {
    const { topicWriterCount } = deps.settings
    this.forCheckpoints = new SharedWriter(deps, true)
    this.forRewrites = new SharedWriter(deps, false)
    this.#topicWriters = Array.from(
      { length: topicWriterCount },
      () => new SharedWriter(deps, false),
    )
  }

  /** Returns the writer for the direct writes of a topic's logs. */
  forTopic(topicId: TopicId): SharedWriter {
    const index = crc32c(utf8(topicId)) % this.#topicWriters.length
    const writer = this.#topicWriters[index] ?? this.forCheckpoints
    this.#usedTopicWriters.add(writer)
    return writer
  }

  /** Makes the writer of a file continue in another one. */
  abandon(fileId: number): void {
    for (const writer of [this.forCheckpoints, this.forRewrites, ...this.#usedTopicWriters])
      writer.abandon(fileId)
  }

  /** Makes every writer abandon a mostly dead file, so that the live bytes can be evacuated and the file deleted. */
  abandonWastedFiles(): void {
    this.forCheckpoints.abandonWastedFile()
    this.forRewrites.abandonWastedFile()
    for (const writer of this.#usedTopicWriters) writer.abandonWastedFile()
  }
}

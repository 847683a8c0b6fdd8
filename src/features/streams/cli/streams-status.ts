/** Describes the watermarks and discarded records of a Streams application, for `streams describe` and `doctor`. */
import { type ApplicationStatus, type TopicWatermark } from '../core/topology/application-status.ts'

export function describeWatermark({ topic, watermarkMs, heldBy }: TopicWatermark): string {
  const date = new Date(watermarkMs ?? NaN)
  const time = Number.isNaN(date.getTime()) ? 'has no watermark yet' : `is at ${date.toISOString()}`
  const why = heldBy === null ? 'its input is idle' : `held by ${heldBy.topic}-${heldBy.partition}`
  return `${topic} ${time} (${why})`
}

export function describeDiscards(counts: ApplicationStatus['operators'][number]): string {
  const { operator, lateCount, droppedCount, unmatchedCount, advice } = counts
  const text = `${operator}: ${lateCount} late, ${droppedCount} dropped, ${unmatchedCount} unmatched`
  return advice === null ? text : `${text}; ${advice}`
}

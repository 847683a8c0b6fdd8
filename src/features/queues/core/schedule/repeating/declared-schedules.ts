/**
 * A declared schedule is one that the options of `client.jobs` list. Its record has the version of those options in a
 * header. The queue's stored definition decides whether it still exists, so a deployment retires it with the one write
 * that stores a newer definition. A schedule without the header is never retired.
 */
import { lenientTextOf } from '../../../../../base/bytes.ts'
import { type MetadataImage } from '../../../../../cluster/metadata/core/image/image.ts'
import { queueOf } from '../../../../../cluster/ownership/core/names.ts'
import { reject, type Rejection } from '../../../../../protocol/core/api/error-code.ts'
import { declaredVersionHeaderName, outdatedMarker } from '../../api/schedules.ts'
import { definitionVersionOf } from '../../settings/queue-settings.ts'
import { definitionTextOf } from '../../settings/stored-definition.ts'
import { type Entry } from '../entry.ts'

export function declaredVersionIn({ headers }: Pick<Entry, 'headers'>): number | undefined {
  const value = headers.find(({ name }) => name === declaredVersionHeaderName)?.value
  return value && Number(lenientTextOf(value))
}

/** Whether a definition that is newer than the schedule's own no longer lists it. */
export function isRetired(
  image: MetadataImage,
  { topic, name = '' }: Entry,
  declaredVersion: number | undefined,
): boolean {
  if (declaredVersion === undefined) return false
  const text = definitionTextOf(image, topic)
  if (!(declaredVersion < (definitionVersionOf(text) ?? 0))) return false
  const { schedules } = JSON.parse(text) as { readonly schedules?: unknown } // decoder: it has a version, so it is an object
  return !Object.hasOwn(Object(schedules) as object, name)
}

/** Keeps a process with old code, which started just before a deployment, from restoring its schedules after it. */
export function rejectOutdated(
  image: MetadataImage,
  schedule: Entry,
  before: Entry | undefined,
): Rejection | undefined {
  const version = declaredVersionIn(schedule)
  if (version === undefined) return undefined
  // This broker's metadata may lack the definition that has already changed the schedule.
  const newest = Math.max(
    definitionVersionOf(definitionTextOf(image, schedule.topic)) ?? 0,
    (before && declaredVersionIn(before)) ?? 0,
  )
  if (!(version < newest)) return undefined
  const message = `the schedule ${schedule.name} ${outdatedMarker} ${version} of queue ${queueOf(schedule.topic)}, which now has version ${newest}: deploy that version, or set the schedule without the header ${declaredVersionHeaderName}`
  return reject('POLICY_VIOLATION', message)
}

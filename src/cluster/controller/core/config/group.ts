/** Validates group configs beyond the type of each value. */
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import {
  groupConfig,
  groupResource,
  heartbeatIntervalMsOf,
  type TimedGroupType,
} from '../../../../config/settings/group-settings.ts'
import { type ConfigView, type ResourceChange } from '../feature-rules.ts'
import { applyRecords } from '../../../metadata/core/delta/apply.ts'

export function rejectGroup(name: string): Rejection | undefined {
  return name === '' ? reject('INVALID_REQUEST', 'The group ID must not be empty.') : undefined
}

/** Rejects changes after which the coordinator would have to shorten a heartbeat interval that the group sets. */
export function rejectHeartbeatInterval(
  { image: before, nodeConfig }: ConfigView,
  { resource, records }: ResourceChange,
  type: TimedGroupType,
): Rejection | undefined {
  if (resource.type !== 'group') return undefined
  const { image } = applyRecords(before, records, { offset: before.offset, epoch: before.epoch })
  const config = groupConfig(image, nodeConfig, resource.name)
  const key = `${type}.heartbeat.interval.ms` as const
  const sessionKey = `${type}.session.timeout.ms` as const
  const isSet = image.configs.get(groupResource(resource.name))?.[key] !== undefined
  if (!isSet || heartbeatIntervalMsOf(config, type) === config[key]) return undefined
  const message = `${key} (${config[key]}) must be at most half of ${sessionKey} (${config[sessionKey]}). Change both in one request.`
  return reject('INVALID_CONFIG', message)
}

/** Keeps a change of the connection limits from locking out every address, including the one that could undo it. */
import { type ConfigResource } from '../../../../protocol/core/api/cluster-admin.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { dynamicSetting } from '../../../../config/effective-config.ts'
import { type ConfigRecord } from '../../../metadata/core/records/config.ts'
import { type ClusterView, Draft } from '../decision.ts'

const limitKey = 'max.connections.per.ip'
const overridesKey = 'max.connections.per.ip.overrides'

/** Rejects a limit of 0 without overrides, as Kafka does. This controller's static settings stand in for the brokers'. */
export function rejectLockout(
  view: ClusterView,
  resource: ConfigResource,
  records: readonly ConfigRecord[],
): Rejection | undefined {
  if (!records.some(({ key }) => key === limitKey || key === overridesKey)) return undefined
  const draft = new Draft(view)
  draft.add(records)
  const { image } = draft.view()
  const node = {
    ...view.nodeConfig,
    nodeId: resource.type === 'broker' ? Number(resource.name) : -1,
  }
  if (dynamicSetting(image, node, limitKey) > 0) return undefined
  if (dynamicSetting(image, node, overridesKey).length > 0) return undefined
  return reject(
    'INVALID_CONFIG',
    `${limitKey}=0 without ${overridesKey} would close every new connection. List the allowed addresses in the overrides, or raise the limit.`,
  )
}

/** Forwards AlterConfigs to the controller, and logs the configs that it accepted although they have no effect. */
import {
  type AlterConfigsRequest,
  type AlterConfigsResponse,
} from '../../../../protocol/core/api/cluster-admin.ts'
import { type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../../../protocol/core/api/request-context.ts'
import { ignoredDoc } from '../../../../config/define.ts'
import { settingOf } from '../../../../cluster/controller/core/config/check.ts'
import { type BrokerDeps } from '../../broker-deps.ts'
import { whenApplied } from '../catch-up.ts'
import { forward } from '../forward.ts'

export async function alterConfigs(
  deps: BrokerDeps,
  request: AlterConfigsRequest,
  context: RequestContext,
): Promise<Outcome<AlterConfigsResponse>> {
  const outcome = await forward(deps, 'alter-configs', request, context)
  if (!outcome.ok || request.validateOnly) return outcome
  const ignored = request.resources.flatMap(({ resource, changes }, index) => {
    if (outcome.value.resources[index]?.error !== undefined) return []
    return changes.flatMap(({ key, value }) => {
      const found = settingOf(resource, key)
      return value !== undefined && found.ok && found.setting.doc === ignoredDoc ? key : []
    })
  })
  if (ignored.length > 0)
    deps.ports.telemetry.log('warn', 'configs-ignored', {
      keys: [...new Set(ignored)],
      why: ignoredDoc,
    })
  // A share group's first fetch stores its start offset permanently, according to the leader's image.
  const hasGroup = request.resources.some(({ resource }) => resource.type === 'group')
  return hasGroup ? whenApplied(deps, outcome, context) : outcome
}

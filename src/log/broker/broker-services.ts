/**
 * The services that the features add to one broker. Components receive this object while it is still empty, because the
 * services are built on them. It is complete before the broker starts.
 */
import { assert, present } from '../../base/assert.ts'
import { type Offset } from '../../base/id.ts'
import { type ApiName } from '../../protocol/core/api/apis.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type BrokerService, type ServiceHandlers } from './broker-feature.ts'

const soleHooks = ['createPartitions', 'backlogs', 'compactionHolds', 'remoteLog'] as const

export class BrokerServices {
  readonly all: BrokerService[] = []
  readonly handlers: Partial<ServiceHandlers<ApiName>> = {}
  /** The hooks that at most one service has. */
  readonly sole: Pick<BrokerService, (typeof soleHooks)[number]> = {}

  add(service: BrokerService): void {
    this.all.push(service)
    Object.assign(this.handlers, service.handlers)
    for (const hook of soleHooks) {
      if (service[hook] === undefined) continue
      assert(this.sole[hook] === undefined, `only one service has ${hook}`)
      Object.assign(this.sole, { [hook]: service[hook] })
    }
  }

  /** Returns the service of a class, for a feature that uses another. */
  find<S extends BrokerService>(type: new (...args: never[]) => S): S {
    const found = this.all.find((service): service is S => service instanceof type)
    return present(found, 'the service of a feature that is listed earlier')
  }

  limitRemoval(hosted: HostedPartition, limit: Offset): Offset {
    let lowest = limit
    for (const service of this.all) lowest = service.limitRemoval?.(hosted, lowest) ?? lowest
    return lowest
  }

  async removeStrays(): Promise<void> {
    for (const service of this.all) await service.removeStrays?.()
  }
}

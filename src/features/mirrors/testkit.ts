/** Lets a test cluster with real ports mirror another cluster. */
import { type SimProcess } from '../../testkit/sim/runtime/sim-process.ts'
import { type TestkitFeature } from '../../testkit/testkit-feature.ts'
import { type KafkaConnector } from './ports.ts'

export const mirrors: TestkitFeature = {
  open: async ({ hasRealPorts }) => {
    if (!hasRealPorts) return {}
    const { kafkaConnector } = await import('./host/source-connection.ts')
    const { systemSecrets } = await import('./host/system-secrets.ts')
    return {
      portsOf: ({ settings }, process, { clock }) => ({
        kafka: endingWith(process, kafkaConnector(clock)),
        secrets: systemSecrets(settings),
      }),
    }
  },
}

/** Connections to a mirror's source cluster, which are closed when the broker is killed. */
function endingWith(process: SimProcess, connections: KafkaConnector): KafkaConnector {
  return {
    ...connections,
    open: (target) => {
      const connection = connections.open(target)
      if (process.isAlive)
        process.whenKilled(() => {
          connection.close()
        })
      else connection.close()
      return connection
    },
  }
}

/** Tests the `upgrade` fault on one node without a workload, because the short chaos run of CI does not include it. */
import { rm } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { buildOf, isInHistory, lastRelease, thisBuild } from '../../rolling/releases.ts'
import { quietClient } from '../clients/quiet-client.ts'
import { startJanitor } from '../cluster/janitor.ts'
import { openProcessCluster } from '../cluster/process-cluster.ts'
import { until } from '../until.ts'
import { upgrade } from './operator-faults.ts'

const limitMs = 120_000

// The last commit stands in for a release with this version's `metadata.version`, if there is none.
const withSameLevel =
  lastRelease.level === thisBuild.level ? lastRelease : { ...thisBuild, name: 'HEAD' }

for (const release of new Set([withSameLevel, lastRelease]))
  test.runIf(await isInHistory(release))(
    `the upgrade fault runs a release with ${release === withSameLevel ? 'the same' : 'a lower'} metadata.version`,
    async () => {
      const released = await buildOf(release)
      await using stack = new AsyncDisposableStack()
      if (release !== lastRelease) stack.defer(async () => rm(released.root, { recursive: true }))
      const janitor = startJanitor()
      stack.defer(janitor.close)
      const cluster = await openProcessCluster(
        {
          name: `${process.pid}-upgrade`,
          brokerCount: 1,
          isSplit: false,
          hasProxies: true,
          kinds: new Set(['upgrade']),
          store: undefined,
          released,
        },
        janitor,
      )
      stack.defer(async () => cluster.close())
      await using client = quietClient({ bootstrap: cluster.bootstrap }, 'upgrade')
      const levels = { 'metadata.version': release.level }
      const untilHealthy = async (): Promise<unknown> =>
        until('the node serves at the level of the release', limitMs, async () =>
          client.admin.updateFeatures(levels, { mayLower: true }).then(() => true),
        )
      await untilHealthy()
      const fault = upgrade({ until, untilHealthy })
      const target = { ids: [1], choice: 0 }

      const { heal } = await fault(cluster, target)
      expect(await heal()).toContain(`+${release.name}, and was upgraded`)
    },
  )

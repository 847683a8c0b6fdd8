/** The shortest scenarios of `npm run upgrade`: a rolling upgrade from a release to this version, under client load. */
import { expect, test } from 'vitest'
import { present } from '../../src/base/assert.ts'
import { onCluster } from '../rolling/fixture.ts'
import {
  buildOf,
  commandOf,
  isInHistory,
  type Job,
  lastRelease,
  releases,
  thisBuild,
} from '../rolling/releases.ts'
import { runUpgrade } from '../rolling/upgrade.ts'

// Only a release with a lower `metadata.version` can show that features wait for the last old node.
const lastWithLowerLevel = releases.findLast(({ level }) => level < thisBuild.level) ?? lastRelease

for (const release of new Set([lastWithLowerLevel, lastRelease])) {
  const raise =
    release.level < thisBuild.level ? ', and new features wait for the last old node' : ''
  test.runIf(await isInHistory(release))(
    `a cluster of ${release.name} is upgraded node by node under load${raise}`,
    async () => {
      const from = await buildOf(release)
      // Groups, queues and Streams cost the most CPU time, so only the upgrade from the latest release runs them.
      const jobs: readonly Job[] = release === lastRelease ? release.jobs : ['write', 'read']
      const scenario = {
        from,
        order: 'nnN',
        programs: [{ ...from, jobs }],
        isFull: false,
        report: () => undefined,
      }
      expect(await runUpgrade(scenario)).toBeGreaterThan(0)
    },
  )
}

const firstRelease = present(releases[0], 'a release')

test.runIf(await isInHistory(firstRelease))(
  'features upgrade names a broker that predates feature levels, and not the upgraded controller',
  async () => {
    const shape = { build: await buildOf(firstRelease), isSplit: true, brokerCount: 1 }
    await onCluster(shape, async ({ cluster, dir }) => {
      const { nodes, bootstrap } = await cluster.status()
      for (const { id } of nodes.filter(({ roles }) => roles.includes('controller'))) {
        await cluster.stop(id)
        await commandOf(thisBuild, ['cluster', 'start', String(id), '--dir', dir])
      }
      await expect(
        commandOf(thisBuild, ['features', 'upgrade', '--bootstrap', bootstrap]),
      ).rejects.toThrow(/levels: broker 1 supports [^,]* at most\. Upgrade/)
    })
  },
)

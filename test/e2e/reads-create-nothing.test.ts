/** Runs the reads in the lists of commands and endpoints on a new cluster that creates topics automatically. */
// @module-tag release
import { type Command } from 'commander'
import { expect, test } from 'vitest'
import { loadProgram } from '../../src/app/cli/program.ts'
import { Client } from '../../src/app/sdk/index.ts'
import { type EndpointName, endpoints } from '../../src/protocol/http/core/endpoints.ts'
import { mapBounded } from '../../src/runtime/semaphore.ts'
import { sluice } from '../processes/command.ts'
import { longFetchTimeout, startTemporaryCluster } from '../processes/temporary-cluster.ts'
import { WebApi } from '../processes/web-api.ts'

test('no command or endpoint that reads creates the topic, group or coordinator that it asks about', async () => {
  const set = [longFetchTimeout, 'auto.create.topics.enable=true']
  await using running = await startTemporaryCluster({ nodeCount: 1, set })
  await using client = new Client({ bootstrap: running.bootstrap })
  const api = new WebApi(running.status.nodes[0]?.http ?? '')
  const cli = async (line: string) => sluice([...line.split(' '), '--bootstrap', running.bootstrap])
  const topics = async () =>
    (await client.admin.listTopics({ internal: true })).map(({ name }) => name)
  await client.admin.createTopic('jobs', { partitions: 1 })
  const verbs =
    /^why | (list|describe|get|lag|find-hanging|suggest|ls|plan)$|^(export|schema show)$/
  const linesOf = (command: Command, path: string): string[] => {
    if (command.commands.length > 0)
      return command.commands.flatMap((each) => linesOf(each, `${path} ${each.name()}`.trim()))
    const name = path.replaceAll(' ', '-')
    const values: Record<string, string> = { type: 'topic', id: path === 'job get' ? '0-0' : '1' }
    const words = command.registeredArguments.map((each) => values[each.name()] ?? name)
    const flags = command.options.flatMap(({ mandatory, long }) => (mandatory ? [long, name] : []))
    return verbs.test(path) ? [[path, ...words, ...flags].join(' ')] : []
  }
  const lines = [
    ...linesOf(await loadProgram(), ''),
    'doctor',
    'top',
    'doctor --no-loss missing',
    'doctor --no-loss jobs --group missing',
    'consume __scheduled --max 0',
  ]
  expect(lines.length).toBeGreaterThan(35)
  const inputs: Partial<Record<EndpointName, object>> = {
    'GET /why': { type: 'group', name: 'missing' },
    'GET /topics/{topic}/jobs': { group: 'missing', state: 'waiting' },
    'GET /topics/{topic}/jobs/counts': { group: 'missing' },
    'GET /topics/{topic}/jobs/status': { group: 'missing', id: '0-0' },
    'GET /topics/{topic}/schedules/definition': { name: 'missing' },
  }
  const routes = (Object.keys(endpoints) as EndpointName[])
    .filter((endpoint) => endpoints[endpoint].kind !== 'change' && !endpoint.endsWith('/session'))
    .flatMap((endpoint) =>
      (endpoint.includes('{') ? ['jobs', 'missing', '__scheduled'] : ['']).map((name) => ({
        endpoint,
        name,
      })),
    )
  await Promise.all([
    mapBounded(3, lines, cli),
    mapBounded(8, routes, async ({ endpoint, name }) =>
      api.call(endpoint, { name, input: inputs[endpoint] as never }).catch(String),
    ),
  ])
  expect(await topics()).toEqual(['jobs'])
  await cli('consume consumed --max 0')
  expect(await topics()).toEqual(['consumed', 'jobs'])
})

/** Tests the share coordinator when the first attempt of a request arrives long after its retry. */
import { expect, test } from 'vitest'
import { offset, partitionIndex } from '../../../../../src/base/id.ts'
import { offsetsTopic, shareStateTopic } from '../../../../../src/core/api/internal-topics.ts'
import { TransportFault } from '../../../../../src/engine/ports/fault.ts'
import { type Between, transportBehind } from '../../client/start-cluster.ts'
import { type BrokerStage, onBrokers } from '../stage.ts'

const groupId = 'g'
const partition = partitionIndex(0)

test.each(['its retry', 'a timeout'])(
  'a delayed reset that arrives after %s and a later reset has no effect',
  async (after) => {
    const line: { isReset: boolean; late?: Parameters<Between>[1] } = { isReset: false }
    const between: Between = async (api, ask, request) => {
      if (api !== 'reset-share-state' || !line.isReset || !('changeId' in (request as object)))
        return ask()
      line.isReset = after === 'a timeout'
      line.late = ask
      throw new TransportFault('disconnected', 'the connection is reset')
    }
    const play = async (stage: BrokerStage): Promise<void> => {
      const topicId = await stage.topic('jobs', [1])
      await stage.produce(1, topicId, { values: ['0', '1', '2'] })
      const setTo = async (start: number) => {
        const partitions = [{ topicId, partition, startOffset: offset(start) }]
        while (!(await stage.request(1, 'alter-share-offsets', { groupId, partitions })).ok)
          await stage.sleep(50)
      }
      await stage.request(1, 'find-coordinator', { type: 'group', keys: [groupId] })
      await stage.request(1, 'alter-share-offsets', { groupId, partitions: [] })
      await stage.sleep(200)
      const partitions = [offsetsTopic, shareStateTopic].map((topic, index) => ({
        topic,
        partition,
        replicas: [stage.node(index + 1).planned.id] as never,
      }))
      await stage.request(1, 'alter-reassignments', { partitions })
      await stage.sleep(500)
      line.isReset = true
      await stage.request(1, 'alter-share-offsets', {
        groupId,
        partitions: [{ topicId, partition, startOffset: offset(3) }],
      })
      line.isReset = false
      await setTo(1)
      expect(await line.late?.()).toMatchObject({ ok: true })
      expect(await stage.request(1, 'describe-share-offsets', { groupId })).toMatchObject({
        value: { partitions: [{ startOffset: 1 }] },
      })
    }
    const settings = {
      'offsets.topic.num.partitions': '1',
      'share.coordinator.state.topic.num.partitions': '1',
    }
    await onBrokers(2, play, settings, (_, __, ports) => ({
      ...ports,
      transport: transportBehind(ports.transport, between),
    }))
  },
)

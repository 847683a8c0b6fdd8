/** Topic and group configs. Broker configs are only described and validated, because sequences share the brokers. */
import { errorCodesOf } from '../message.ts'
import { type Script } from '../sequence.ts'
import { type Session } from '../session.ts'

const topicType = 2
const brokerType = 4
const groupType = 32

/** Valid values first, then values at or beyond the limits. */
const values: Readonly<Record<number, Readonly<Record<string, readonly string[]>>>> = {
  [topicType]: {
    'cleanup.policy': ['compact', 'delete', 'compact,delete', 'delete, compact', 'Compact'],
    'compression.type': ['gzip', 'zstd', 'producer', 'uncompressed', 'none'],
    'delete.retention.ms': ['1000', '0', '-1'],
    'max.message.bytes': ['100000', '2000000', '-1'],
    'message.timestamp.type': ['LogAppendTime', 'CreateTime', 'createtime'],
    'min.cleanable.dirty.ratio': ['0.25', '1', '.5', '1.5'],
    'min.compaction.lag.ms': ['1000', '0', '-1'],
    'min.insync.replicas': ['1', '3', '0'],
    'retention.bytes': ['1000000', '-1', '-5', '9223372036854775807'],
    'retention.ms': ['86400000', '-1', '-2', ' 5000 ', '+5000', '1e3', '9223372036854775807'],
    'segment.bytes': ['10485760', '1048576', '1048575'],
    'segment.ms': ['3600000', '1', '0'],
    'unclean.leader.election.enable': ['true', 'false', 'TRUE', 'yes'],
  },
  [groupType]: {
    'consumer.session.timeout.ms': ['50000', '1'],
    'consumer.heartbeat.interval.ms': ['6000', '1'],
    'share.auto.offset.reset': ['earliest', 'latest', 'by_duration:PT1H', 'none'],
    'share.isolation.level': ['read_committed', 'read_uncommitted', 'other'],
    'share.record.lock.duration.ms': ['20000', '1'],
    'streams.num.standby.replicas': ['1', '-1'],
  },
  [brokerType]: {
    'log.retention.ms': ['86400000', 'x'],
    'log.cleanup.policy': ['compact', 'x'],
  },
}

export function configsScript(s: Session): Script {
  const names: Readonly<Record<number, string>> = {
    [topicType]: s.name('a'),
    [groupType]: s.name('g'),
    [brokerType]: '1',
  }
  const choose = (): { resourceType: number; resourceName: string; name: string } => {
    const resourceType = s.pick([
      topicType,
      topicType,
      topicType,
      topicType,
      groupType,
      groupType,
      brokerType,
    ])
    return {
      resourceType,
      resourceName: names[resourceType],
      name: s.pick(Object.keys(values[resourceType])),
    }
  }
  const alter = async (api: string): Promise<void> => {
    const { name, ...resource } = choose()
    const isBroker = resource.resourceType === brokerType
    const choices = values[resource.resourceType][name]
    const value = s.chance(0.6) ? choices[0] : s.pick(choices)
    const configOperation = s.chance(0.7) ? 0 : s.int(name === 'cleanup.policy' ? 4 : 2)
    const request = {
      resources: [{ ...resource, configs: [{ name, value, configOperation }] }],
      validateOnly: isBroker || s.chance(0.3),
    }
    const input =
      value === choices[0] && !isBroker ? undefined : `${name}=${value.replaceAll(' ', '_')}`
    const response = await s.send(api, request, { input })
    if (errorCodesOf(response).includes(0) && !isBroker) await s.awaitMetadata()
    await s.send(
      'DescribeConfigs',
      { resources: [{ ...resource, configurationKeys: [name] }] },
      { isExact: true },
    )
  }
  const describe = async (): Promise<unknown> => {
    const { name, ...resource } = choose()
    const request = {
      resources: [{ ...resource, configurationKeys: [name] }],
      includeSynonyms: s.chance(0.3),
    }
    // A broker's full list has its addresses and directories.
    return s.send('DescribeConfigs', request, { isExact: resource.resourceType === brokerType })
  }
  return {
    setup: async () => s.createTopics([names[topicType]], 1),
    actions: [
      async () => alter('IncrementalAlterConfigs'),
      async () => alter('IncrementalAlterConfigs'),
      async () => alter('AlterConfigs'),
      describe,
      describe,
      describe,
      async () =>
        s.send('ListConfigResources', {
          resourceTypes: [s.pick([topicType, brokerType, groupType])],
        }),
    ],
  }
}

/**
 * `sluice metadata …`: shows the metadata of a running cluster or of a log directory as a tree, like
 * `kafka-metadata-shell.sh`.
 */
import { type Command } from 'commander'
import { findNode, type MetadataNode } from '../../../../cluster/metadata/core/describe.ts'
import { fanOutOptions, withClient } from '../../connect.ts'
import { CommandError } from '../../../operations/failure.ts'
import { readLiveTree } from '../../../operations/live-metadata-tree.ts'
import { Shell } from '../../shell.ts'
import {
  drawTree,
  jsonTree,
  listNames,
  pathsBelow,
  printValue,
} from '../../../operations/metadata-tree.ts'

interface Options {
  readonly offline?: string
}

const help = `
Examples:
  sluice metadata tree
  sluice metadata ls /topics
  sluice metadata cat /topics/orders/partitions/0
  sluice metadata find /configs | grep billing
  sluice metadata tree / --offline .sluice/cluster/node-1/metadata`

export function addCommand(program: Command): void {
  const metadata = program
    .command('metadata')
    .description('Browse the cluster metadata as a tree.')
    .addHelpText('after', help)
  addSubcommand(metadata, 'ls', 'List the entries at a path', (shell, node) => {
    const names = listNames(node)
    shell.printResult(names, names.join('\n'))
  })
  addSubcommand(metadata, 'cat', 'Print the value at a path', (shell, node, path) => {
    if (node.value === undefined)
      throw new CommandError(
        'FAILED',
        `${path} is a directory. To list it: sluice metadata ls ${path}`,
      )
    shell.printResult(node.value, printValue(node))
  })
  addSubcommand(metadata, 'tree', 'Print the tree below a path', (shell, node) => {
    shell.printResult(jsonTree(node), drawTree(node).join('\n'))
  })
  addSubcommand(
    metadata,
    'find',
    'List all paths below a path, one per line',
    (shell, node, path) => {
      const paths = pathsBelow(node, path === '/' ? '' : path.replace(/\/$/, ''))
      shell.printResult(paths, paths.join('\n'))
    },
  )
}

function addSubcommand(
  metadata: Command,
  name: string,
  summary: string,
  print: (shell: Shell, node: MetadataNode, path: string) => void,
): void {
  metadata
    .command(`${name} [path]`)
    .description(summary)
    .option(
      '--offline <path>',
      'read a metadata log directory or snapshot file instead of a running cluster',
    )
    .action(async (path: string | undefined, options: Options, command: Command) => {
      const shell = Shell.of(command)
      const root =
        options.offline === undefined ? await readLive(shell) : await readOffline(options.offline)
      const node = findNode(root, path ?? '/')
      if (node === undefined)
        throw new CommandError(
          'FAILED',
          `The path ${path ?? '/'} does not exist. To see all paths: sluice metadata tree`,
        )
      print(shell, node, path ?? '/')
    })
}

async function readLive(shell: Shell): Promise<MetadataNode> {
  const onUnresponsive = (broker: string): void => {
    // @warning advice: A listing of the metadata names the brokers whose settings it could not get.
    shell.note(`Broker ${broker} is not responding, so its settings are omitted.`)
  }
  const options = { ...fanOutOptions(shell), hasConfigs: true, onUnresponsive }
  return withClient(shell, async ({ admin }) => readLiveTree(admin, options))
}

async function readOffline(directory: string): Promise<MetadataNode> {
  const { readMetadataLog } = await import('../../../inspect/read-metadata-log.ts')
  const { describeImage } = await import('../../../../cluster/metadata/core/describe.ts')
  return describeImage(await readMetadataLog(directory))
}

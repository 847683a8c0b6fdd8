/**
 * `sluice doctor …`: reports problems and the settings that fix them, one finding per line. Exits with status 1 if a
 * check fails.
 */
import { type Command } from 'commander'
import { parseAddresses } from '../../../../client/core/address.ts'
import { systemClock } from '../../../../host/system/system-clock.ts'
import { probeTimeoutMs, gatherCluster } from '../../../doctor/gather-cluster.ts'
import { withClient } from '../../connect.ts'
import { CommandError } from '../../../operations/failure.ts'
import { printFindings } from '../../findings.ts'
import { Shell } from '../../shell.ts'
import { clientTls } from '../../tls.ts'
import { cliFeatures } from '../../../../features/cli.ts'

const help = `
Examples:
  sluice doctor                                      # check the whole cluster
  sluice doctor --no-loss orders --group billing     # check what could lose records
  sluice doctor connect kafka.example.com:7092       # run this on the client's host
  sluice doctor migrate --from kafka:9092            # run this before mirroring
  sluice doctor connect localhost:9092 --json`

export function addCommand(program: Command): void {
  const doctor = program
    .command('doctor')
    .description('Diagnose problems and suggest fixes.')
    .addHelpText('after', help)
    .option('--no-loss <topic>', 'check a topic for settings that could lose records')
    .option('--group <name>', 'with --no-loss: also check this consumer group')
    .action(diagnose)
  doctor
    .command('connect [address]')
    .description('Diagnose connections to a Sluice or Kafka cluster (default: --bootstrap)')
    .action(connect)
  for (const { extendDoctor } of cliFeatures) extendDoctor?.(doctor)
}

async function diagnose(
  // Commander treats `--no-loss` as the negation of `--loss`, so `loss` is true when the option is absent.
  { loss: topic, group }: { readonly loss: string | true; readonly group?: string },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  if (topic !== true) {
    await noLoss(shell, topic, group)
    return
  }
  if (group !== undefined) throw new CommandError('USAGE', '--group needs --no-loss TOPIC.')
  const { checkCluster } = await import('../../../doctor/check-cluster.ts')
  const { checkClients } = await import('../../../doctor/check-clients.ts')
  const { gatherClients } = await import('../../../operations/client-load.ts')
  const [cluster, clients, ...diagnoses] = await withClient(shell, async (client) =>
    Promise.all([
      gatherCluster(client.admin),
      gatherClients(client, shell.options.timeoutMs ?? 2 * probeTimeoutMs),
      ...cliFeatures
        .flatMap(({ diagnose: check }) => check ?? [])
        .map(async (check) => check(client, shell)),
    ]),
  )
  const doubted = new Set(diagnoses.map(({ doubtedCheck }) => doubtedCheck))
  printFindings(shell, [
    ...checkCluster(cluster).filter(({ check, isOk }) => !(isOk && doubted.has(check))),
    ...checkClients(clients),
    ...diagnoses.flatMap(({ findings }) => findings),
  ])
}

async function noLoss(shell: Shell, topic: string, group: string | undefined): Promise<void> {
  const { checkNoLoss } = await import('../../../doctor/check-no-loss.ts')
  const { gatherNoLoss } = await import('../../../doctor/gather-no-loss.ts')
  const state = await withClient(shell, async ({ admin }) => gatherNoLoss(admin, topic, group))
  printFindings(shell, checkNoLoss(state))
  // @warning advice: `doctor --no-loss` cannot see the settings of producers.
  shell.note(
    'Producers lose no records with the defaults (acks=all and retries), if they wait for each acknowledgement or for flush().',
  )
}

async function connect(address: string | undefined, _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const parsed = parseAddresses(address ?? shell.options.bootstrap)
  if (!parsed.ok) throw new CommandError('USAGE', parsed.message)
  const { checkConnection } = await import('../../../doctor/check-connection.ts')
  const { probePort } = await import('../../../doctor/probe-port.ts')
  const { callerTlsOf } = await import('../../../sdk/client-tls.ts')
  const deps = { clock: systemClock(), telemetry: { log: () => undefined } }
  const tls = callerTlsOf(clientTls(shell.options.tls), deps)
  const timeoutMs = shell.options.timeoutMs ?? probeTimeoutMs
  const probe: typeof probePort = async (one, ms) => probePort(one, ms, tls)
  const checked = await Promise.all(
    parsed.addresses.map(async (each) => checkConnection(each, { timeoutMs, probe })),
  )
  printFindings(shell, checked.flat())
}

/** `sluice user …`: manages the users that authenticate with SASL/SCRAM. */
import { type Command } from 'commander'
import { commandLine } from '../../../../base/command-line.ts'
import { withClient } from '../../connect.ts'
import { CommandError } from '../../../operations/failure.ts'
import { readNewPassword, readPassword } from '../../credentials.ts'
import { Shell } from '../../shell.ts'
import { parseInteger } from '../../../operations/integers.ts'

const help = `
Users authenticate on SASL_PLAINTEXT and SASL_SSL listeners. Grant them permissions with sluice acl.

Examples:
  sluice user list
  sluice user set ann    # prompts for the password
  sluice user set ann --new-password-file ann.txt
  openssl rand -base64 24 | tee ann.txt | sluice user set ann
  sluice user remove ann`

export function addCommand(program: Command): void {
  const user = program
    .command('user')
    .description('Manage SASL/SCRAM users.')
    .addHelpText('after', help)
  user.command('list').description('List users and their SCRAM mechanisms').action(list)
  user
    .command('set <name>')
    .description('Create a user or change its password')
    .option('--new-password-file <file>', 'read the password from the first line (default: prompt)')
    .option('--iterations <count>', 'SCRAM iteration count, 4096 to 16384')
    .allowExcessArguments() // `set` rejects them, because commander's error would echo a password
    .action(set)
  user.command('remove <name>').description('Delete a user').action(remove)
}

async function list(_: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const users = await withClient(shell, async ({ admin }) => admin.users.list())
  await shell.printTable(users, {
    head: ['USER', 'MECHANISMS', 'ITERATIONS'],
    rows: users.map(({ name, mechanisms }) => [
      name,
      mechanisms.map(({ mechanism }) => mechanism).join(', '),
      [...new Set(mechanisms.map(({ iterations }) => iterations))].join(', '),
    ]),
  })
}

async function set(
  name: string,
  options: { readonly newPasswordFile?: string; readonly iterations?: string },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  if (command.args.length > 1)
    throw new CommandError(
      'USAGE',
      'Do not pass a password as an argument, where other users of this host could read it. The command prompts for it, or reads standard input.',
    )
  const { newPasswordFile, iterations } = options
  const scramOptions =
    iterations === undefined
      ? {}
      : {
          iterations: parseInteger(iterations, { what: '--iterations', min: 4096, max: 16_384 }),
        }
  const note = shell.note.bind(shell)
  const password =
    newPasswordFile === undefined
      ? await readNewPassword(name, note)
      : readPassword(newPasswordFile, note)
  await withClient(shell, async ({ admin }) => admin.users.set(name, password, scramOptions))
  shell.printResult(
    { user: name },
    `User ${name} can now authenticate. To grant permissions: sluice acl add --help`,
  )
}

async function remove(name: string, _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  await withClient(shell, async ({ admin }) => admin.users.remove(name))
  shell.printResult(
    { user: name },
    `User ${name} deleted. Its ACLs remain. To remove them: ${commandLine('acl remove', [], { principal: `User:${name}` })}`,
  )
}

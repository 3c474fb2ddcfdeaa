import { guestFile } from '../../../package.js'

/**
 * Common start of all agents on machines. They use Perl, because one process can wait for many
 * sockets, read kernel events and record their times; a shell would have to start a process for
 * each. Perl is part of every Debian and Ubuntu (perl-base is essential), and only core modules are
 * used. Output goes to standard error, which a session delivers line by line.
 */
export const perlPrelude = guestFile('probes/prelude.pl')

/** Renders a POSIX shell script that runs Perl code. `commandPrefix` goes before `perl`. */
export const renderPerlCommand = (
  perl: string,
  args: readonly string[],
  commandPrefix = '',
): string =>
  `command -v perl >/dev/null || { echo 'missing perl' >&2; exit 43; }\nexec ${commandPrefix}perl - ${args.join(' ')} <<'END_OF_PERL'\n${perlPrelude}${perl}\nEND_OF_PERL\n`

name: Bug report
description: A command failed, gave a wrong result, or harmed a cluster.
body:
  - type: markdown
    attributes:
      value: |
        Report vulnerabilities privately, as `SECURITY.md` describes.
        If the error has a code, `quorate explain CODE` may already have the solution.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Say whether the API or your applications were affected.
    validations:
      required: true
  - type: textarea
    id: commands
    attributes:
      label: Commands and their output
      description: Include the steps that reproduce the problem. Remove passwords and tokens.
      render: console
    validations:
      required: true
  - type: textarea
    id: report
    attributes:
      label: Archive of quorate report
      description: >-
        Run `quorate report` and attach the archive, or say why you cannot.
        If it is safe to repeat the failed command, first run it with `--debug`, so that the archive has its trace.
        **Read the files before you attach them.** This issue is public, the archive has names and addresses of your
        machines, and no filter finds every secret.
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Version
      description: The output of `quorate version`. In a clone, add the commit.
    validations:
      required: true
  - type: textarea
    id: environment
    attributes:
      label: Environment
      description: A lab, your own hosts or an adopted cluster? Name the operating systems, and the cloud if there is one.

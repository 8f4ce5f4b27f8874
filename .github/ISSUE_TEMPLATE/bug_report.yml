name: Bug report
description: Coracle gives a wrong result, fails, or does not do what its manual says.
body:
  - type: markdown
    attributes:
      value: |
        For a vulnerability, follow the security policy on the Security tab instead.
        Remove secrets, tokens and private documents from all that you paste.
        If data may be lost or damaged, keep a copy of each node's data directory.

  - type: textarea
    id: steps
    attributes:
      label: What did you do?
      description: Give the commands, requests or code. Steps that begin with an empty node help most.
    validations:
      required: true

  - type: textarea
    id: result
    attributes:
      label: What happened, and what did you expect?
      description: Give the whole error message or response.
    validations:
      required: true

  - type: input
    id: version
    attributes:
      label: Version
      description: Give the output of `coracle version`, and the client's version if you use one.
    validations:
      required: true

  - type: textarea
    id: setup
    attributes:
      label: Setup
      description: Name the operating system, the number of nodes, their options, and how you installed Coracle.

  - type: textarea
    id: logs
    attributes:
      label: Status and logs
      description: Paste the output of `coracle status` and `coracle doctor`, and the nodes' logs around the fault.
      render: text

# For whoever hosts the project on GitHub: the check before a release, which is `hour` with the parts that its changes touch.
name: Before a release

on:
  workflow_dispatch:
    inputs:
      parts:
        description: The parts of .ci/full that the changes touch, such as "windows versions valkey-9.1"
        type: string
        default: ""

permissions:
  contents: read

jobs:
  release:
    uses: ./.github/workflows/script.yml
    with:
      script: full hour ${{ inputs.parts }}

"""Random episodes of features, actions and faults, checked against a model: ./dev explore."""

"""The billing application of docs/billing-tutorial.md."""

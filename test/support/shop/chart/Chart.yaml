apiVersion: v2
name: shop
description: An application with what makes a cluster hard to change. Disruption budgets, a local volume, a taint, a CRD and an admission webhook.
version: 1.0.0

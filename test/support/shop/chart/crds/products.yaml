apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: products.shop.example
spec:
  group: shop.example
  scope: Namespaced
  names: { kind: Product, plural: products, singular: product }
  versions:
    - name: v1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [price]
              properties:
                # The schema allows a negative price, so that only the webhook can refuse it.
                price: { type: integer }
